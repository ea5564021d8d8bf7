// FileModel is the random workload's model of one file: its durable bytes, what was written since, and what may be
// found after a crash.
//
// It does not store bytes: each write has a number, and its bytes follow from (number, offset). Number 0 is zeros.
// Plain values; no threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace cairn {

std::byte model_byte(uint64_t write, uint64_t offset);

class FileContent {
 public:
  void put(uint64_t begin, uint64_t end, uint64_t write);
  void set_size(uint64_t size);
  uint64_t size() const { return size_; }
  uint64_t write_at(uint64_t offset) const;
  // Returns the first offset whose byte differs from `data`, which was read at `offset`.
  std::optional<uint64_t> first_difference(uint64_t offset, std::span<const std::byte> data) const;
  const std::map<uint64_t, std::pair<uint64_t, uint64_t>>& extents() const { return extents_; }  // begin: end, write

 private:
  void split(uint64_t at);
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> extents_;
  uint64_t size_ = 0;
};

class FileModel {
 public:
  // Call begin_*() before a write or truncation, and end_*() when it has succeeded.
  // after_loss: everything that was pending before it may be lost.
  void begin_write(uint64_t begin, uint64_t end, uint64_t write, bool after_loss = false);
  void end_write();
  void begin_truncate(uint64_t size);
  void end_truncate();
  void synced();
  // The file gets the first `bytes` bytes of another file, which are durable when the copy has succeeded.
  void begin_copy(const FileContent& from);
  void end_copy(const FileContent& from, uint64_t bytes);

  const FileContent& current() const { return current_; }
  bool clean() const { return pending_.empty(); }
  // `disks_were_full`: a file then ends with any write that is left before the lost data.
  bool size_is_possible(uint64_t size, bool disks_were_full = false) const;
  // The ranges that may contain other bytes than zeros, with a margin: the parts of a file of `size` bytes that are
  // worth reading.
  std::vector<std::pair<uint64_t, uint64_t>> regions(uint64_t size) const;
  // After a crash: replaces the model by what was found. adopt() returns the offset of the first byte that is
  // impossible, if there is one.
  void begin_adoption(uint64_t size);
  std::optional<uint64_t> adopt(uint64_t offset, std::span<const std::byte> data);
  void end_adoption();
  std::string describe(uint64_t offset) const;

 private:
  struct Pending {
    bool truncate = false;
    bool after_loss = false;
    uint64_t begin = 0;
    uint64_t end = 0;  // or the new size
    uint64_t write = 0;
  };
  FileContent durable_;
  FileContent current_;
  FileContent adopted_;
  std::vector<Pending> pending_;
};

}  // namespace cairn
