// SegmentRewriter replaces the file of a segment with a compressed one that has only the live blocks
// (docs/decisions/060-compression.md). The old file stays until the new one is durable, and was read back and compared.
// After a crash, either file has all live blocks.
//
// Event-loop thread only. One rewrite at a time.
#pragma once

#include <cstdint>
#include <memory>

#include "chunkserver/store/compression/compressed_copy.h"
#include "chunkserver/store/compression/compression_pace.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/segment_watch.h"
#include "chunkserver/store/parts/store_health.h"

namespace cairn {

class SegmentRewriter {
 public:
  // No request may wait for `pool`.
  SegmentRewriter(Disk& disk, const KvStore& kv, BlockingPool& pool, ValueLog& log, SegmentWatch& watch,
                  CompressionPace& pace, StoreHealth& health, TaskGroup& tasks)
      : disk_(disk),
        pool_(pool),
        reader_(kv, pool),
        log_(log),
        watch_(watch),
        pace_(pace),
        health_(health),
        tasks_(tasks) {}

  // The segment must be settled. If it is plain and would shrink too little, it is marked as incompressible instead.
  // The next batch saves the change of its record. Returns 0, or else the space that the new file needs, which is more
  // than `bytes_max`. kCancelled: the segment has died, or the store is being closed.
  Task<Result<uint64_t>> rewrite(ValueLog::SegmentPtr segment, uint64_t bytes_max);

 private:
  using CopyPtr = std::shared_ptr<CompressedCopy>;  // shared with the pool's jobs

  // `dead`: the blocks from take_dead(). Becomes 0 when they are freed.
  Task<Result<uint64_t>> try_rewrite(ValueLog::SegmentPtr segment, uint64_t bytes_max, uint32_t& dead);
  Task<Result<void>> fill(ValueLog::SegmentPtr segment, CopyPtr copy, uint64_t bytes_max);
  Task<void> report_unreadable(uint32_t segment, CopyPtr copy, Error error);
  Task<Result<void>> give_name(uint32_t segment);
  Task<void> remove_file(std::string path);

  Disk& disk_;
  BlockingPool& pool_;
  KvReader reader_;
  ValueLog& log_;
  SegmentWatch& watch_;
  CompressionPace& pace_;
  StoreHealth& health_;
  TaskGroup& tasks_;
};

}  // namespace cairn
