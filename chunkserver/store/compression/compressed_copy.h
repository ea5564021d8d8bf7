// CompressedCopy writes the live blocks of a segment to a new, compressed file. It then reads that file back from the
// disk, and compares it with a second read of the original. Dead blocks become zeros.
//
// Blocking, in short steps, on one thread at a time. The live blocks of the source must not change meanwhile. The Disk
// must outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/log/compressed_format.h"
#include "chunkserver/store/log/segment_file.h"
#include "common/base/buffer.h"

namespace cairn {

class CompressedCopy {
 public:
  // `live`: for each block of the source. At least one must be live.
  CompressedCopy(Disk& disk, std::shared_ptr<SegmentFile> source, std::vector<bool> live, std::string path);

  uint32_t live_blocks() const { return live_blocks_; }
  // The size of the file, judged by a sample of the units.
  Result<uint64_t> estimate_bytes();
  // Writes or compares some MiB. Returns false when the file is durable and verified. kNoSpace: it would exceed
  // `bytes_max`. kCorrupt: it differs from the source. After an error, the caller must remove the file.
  Result<bool> step(uint64_t bytes_max);
  // When step() has returned false.
  uint64_t file_bytes() const { return written_bytes_; }
  // After an error. If the source has caused it, reads all of it, and returns the damaged ranges [first, end) of live
  // blocks.
  std::vector<std::pair<uint32_t, uint32_t>> find_unreadable();

 private:
  enum class Stage : uint8_t { kWrite, kCompare };

  uint32_t live_in(uint32_t unit) const;
  // The units [first, end), past the page cache.
  Result<Buffer> read_source(uint32_t first, uint32_t end);
  // Reads each live block, or each compressed unit, alone. Notes the live blocks that fail.
  Result<void> read_singly(uint32_t from, std::span<std::byte> out);
  Result<void> write_units(uint32_t end, uint64_t bytes_max);
  Result<void> write_tables();
  Result<void> compare_units(uint32_t end);

  Disk& disk_;
  const std::shared_ptr<SegmentFile> source_;
  const std::string path_;
  std::vector<bool> live_;  // up to the last live block
  uint32_t live_blocks_ = 0;
  UnitTable table_;
  std::set<uint32_t> unreadable_;  // live blocks

  Stage stage_ = Stage::kWrite;
  uint32_t next_unit_ = 0;
  std::unique_ptr<File> file_;  // kCompare: a CompressedFile
  uint64_t written_bytes_ = 0;  // a multiple of the block size
  Buffer rest_;                 // less than a block, which follows these bytes
};

}  // namespace cairn
