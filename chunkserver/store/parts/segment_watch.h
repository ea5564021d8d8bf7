// SegmentWatch reports the chunks that have blocks in a missing segment, or past the end of a shortened one
// (docs/decisions/051-lost-segments.md). It reads the sizes of the files and the index, but no data. It repeats its
// reports until the chunks are replaced, because a leader may fail before it has logged them. A file that was
// removed or replaced while it is open is put back instead.
//
// Event-loop thread only. Its task belongs to the given group.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/store_health.h"
#include "common/runtime/task_group.h"

namespace cairn {

class SegmentWatch {
 public:
  // `missing`: the segments that had no file at the start, ascending. No request may wait for `pool`.
  SegmentWatch(std::vector<uint32_t> missing, Disk& disk, const KvStore& kv, BlockingPool& pool, ValueLog& log,
               ChunkTable& chunks, StoreHealth& health, TaskGroup& tasks);

  // Call it when the reports have a receiver. Further calls do nothing.
  void start();
  // Reports the chunks that have blocks in this range, which the compressor could not read.
  Task<void> report_unreadable(LogRange range, Error error);

 private:
  struct Watched {
    std::optional<uint64_t> enough_blocks;  // a search has found no block past this size
    uint64_t seen_blocks = 0;               // the largest size so far
    TimePoint again_at{};                   // of the next search, after a loss or an error
    Duration pause{};
  };
  Task<void> run();
  // `spare`: the time for searches without a sign of a loss.
  Task<void> check(std::vector<uint32_t> segments, Duration spare);
  Task<void> search(uint32_t number);
  Task<Result<void>> put_back(ValueLog::SegmentPtr segment);
  Task<void> report(std::map<BodyId, ChunkId> copies, Error error);

  std::vector<uint32_t> missing_;  // until nothing refers to them
  Disk& disk_;
  BlockingPool& pool_;
  KvReader reader_;
  ValueLog& log_;
  ChunkTable& chunks_;
  StoreHealth& health_;
  TaskGroup& tasks_;

  bool started_ = false;
  uint64_t reports_ = 0;
  std::map<uint32_t, Watched> watched_;
};

}  // namespace cairn
