// CompressedFile shows a compressed segment (compressed_format.h) as the plain file that it replaces. It can be read,
// and it can get holes. Each object has its own table, so a table never meets another file of the same name.
//
// Blocking and thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "chunkserver/store/log/compressed_format.h"
#include "common/base/buffer.h"
#include "common/runtime/disk.h"

namespace cairn {

class CompressedFile final : public File {
 public:
  // If both tables are damaged, this succeeds: the size is then 0, and reads fail.
  static Result<std::unique_ptr<File>> open(Disk& disk, const std::string& path, OpenFlags flags);
  // True if the file has an intact table, and exactly the size that this table implies. The file's name does not
  // matter.
  static Result<bool> is_whole(Disk& disk, const std::string& path);
  CompressedFile(std::unique_ptr<File> stored, std::string path, std::optional<UnitTable> table)
      : stored_(std::move(stored)), path_(std::move(path)), table_(std::move(table)) {}

  File& stored() { return *stored_; }

  // Needs no alignment. kCorrupt: a unit is damaged, or is a hole.
  Result<size_t> read(uint64_t offset, std::span<std::byte> out) override;
  // Expanding takes too long for the event loop.
  Result<size_t> read_cached(uint64_t, std::span<std::byte>) override { return ErrorCode::kAgain; }
  void fetch(uint64_t offset, uint64_t size) override;
  // Frees the units that lie entirely in the range. They cannot be read afterwards.
  Result<void> punch_hole(uint64_t offset, uint64_t size) override;
  // The plain size. If the file was truncated: up to its last whole unit.
  Result<uint64_t> size() override;
  Result<void> sync() override { return stored_->sync(); }
  bool has_lost_name() override { return stored_->has_lost_name(); }

  Result<void> write(uint64_t, std::span<const std::byte>) override { return refusal(); }
  Result<void> write_gather(uint64_t, std::span<const std::span<const std::byte>>) override { return refusal(); }
  Result<void> truncate(uint64_t) override { return refusal(); }
  Result<void> allocate(uint64_t, uint64_t) override { return refusal(); }

 private:
  Error refusal() const { return {ErrorCode::kNotSupported, path_ + " is compressed"}; }
  // The unit that contains this plain offset; at most the number of units.
  uint32_t unit_at(uint64_t offset) const;

  const std::unique_ptr<File> stored_;
  const std::string path_;
  const std::optional<UnitTable> table_;
};

}  // namespace cairn
