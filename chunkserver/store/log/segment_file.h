// SegmentFile is one file of the value log. It is opened on first use: for direct writes (O_DIRECT, or buffered if the
// disk does not support it) and for reads through the page cache. Thread-safe. The Disk must outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "chunkserver/store/extent_map.h"
#include "common/base/result.h"
#include "common/runtime/disk.h"

namespace cairn {

class SegmentFile {
 public:
  SegmentFile(Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

  const std::string& path() const { return path_; }
  // Creates an empty file, and replaces an existing one.
  Result<void> create();
  // Writes consecutive whole blocks from `block` on.
  Result<void> write(uint32_t block, const std::vector<BlockBytes>& blocks);
  // Reads exactly out.size() bytes from the start of `block`; kIo if the file is missing or too short.
  // `past_cache`: not from the page cache, if the disk supports that. `out` must then be page-aligned.
  Result<void> read(uint32_t block, std::span<std::byte> out, bool past_cache = false);
  // The same, but returns false instead of waiting for the disk. For the event loop.
  bool try_read(uint32_t block, std::span<std::byte> out);
  // As File::fetch().
  Result<void> fetch(uint32_t block, uint32_t blocks);
  Result<void> sync();
  // Reserves disk space for the blocks [from_block, to_block). Does nothing if the disk does not support it.
  Result<void> reserve(uint32_t from_block, uint32_t to_block);
  Result<void> punch(uint32_t block, uint32_t blocks);
  // Writes the blocks again with the same content. Does nothing if they cannot be read: scrubbing reports that.
  Result<void> rewrite(uint32_t block, uint32_t blocks);
  // Never extends the file: that would hide a loss.
  Result<void> truncate(uint32_t blocks);

 private:
  Result<File*> writer();
  Result<File*> reader();

  Disk& disk_;
  const std::string path_;
  std::mutex mutex_;  // protects the two pointers; the files live as long as this object
  std::unique_ptr<File> direct_;
  std::unique_ptr<File> buffered_;
  bool no_direct_ = false;
};

}  // namespace cairn
