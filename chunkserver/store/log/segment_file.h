// SegmentFile is one file of the value log. It is opened on first use: for direct writes (O_DIRECT, or buffered if the
// disk does not support it) and for reads through the page cache. A compressed file, which its path identifies, can
// only be read and punched. Thread-safe. The Disk must outlive it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <span>
#include <string>
#include <vector>

#include "chunkserver/store/extent_map.h"
#include "common/base/result.h"
#include "common/runtime/disk.h"

namespace cairn {

// Opens a segment in the form that its path names. Offsets are always those of the plain file.
Result<std::unique_ptr<File>> open_segment(Disk& disk, const std::string& path, OpenFlags flags);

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

  // Whether a read has found a compressed file damaged.
  bool is_damaged() const { return damaged_; }
  // Whether the file is open, and was removed or replaced since.
  bool has_lost_name();
  // If so, copies the open file back to its path, durably. Writes wait meanwhile. The caller must keep the store from
  // removing the segment.
  Result<void> put_back();

 private:
  using FilePtr = std::shared_ptr<File>;  // a read may still use a file that put_back() has replaced
  Result<FilePtr> writer();
  Result<FilePtr> reader();
  // The file that has all writes. Null if none is open.
  FilePtr held();

  Disk& disk_;
  const std::string path_;
  std::shared_mutex content_mutex_;  // shared by changes, exclusive in put_back()
  std::mutex mutex_;                 // protects the next three fields
  FilePtr direct_;
  FilePtr buffered_;
  bool no_direct_ = false;
  bool created_ = false;  // by this object, so a copy may lack writes
  std::atomic<bool> damaged_ = false;
};

}  // namespace cairn
