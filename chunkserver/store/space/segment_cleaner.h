// SegmentCleaner frees the space of dead data in the value log that reclaiming alone does not: it turns short dead
// ranges into holes, or moves the data that is left in a segment, so that the segment can be removed.
//
// It moves segments that are mostly holes (kCleanBelow). When dead data exceeds an eighth of the free space, it also
// cleans the segment with the most dead data: it moves it if that is cheaper and there is space, or else punches holes.
// It moves only closed segments without shared blocks. SegmentCompressor frees the dead data of compressed ones.
//
// If the disk keeps extents (Btrfs), holes free space only when the rest of the segment is rewritten. That costs more,
// so dead data may reach half of the free space. Segments that are half dead are cleaned in any case.
//
// Event-loop thread only. Its tasks belong to the given group.
#pragma once

#include <cstdint>

#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_queue.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/log_runs.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/space/space_guard.h"
#include "common/runtime/task_group.h"

namespace cairn {

class SegmentCleaner {
 public:
  // `bytes_per_second`: limits moves and rewrites, except while due_bytes() is not 0. 0: only punch holes, when due.
  SegmentCleaner(uint64_t bytes_per_second, ChunkTable& chunks, ValueLog& log, KvReader& reader, LogRuns& runs,
                 SegmentRecords& segments, BatchQueue& batches, SpaceGuard& space, StoreHealth& health,
                 TaskGroup& tasks);

  // Cleans a segment if one is worth it. Returns true if there may be more to do.
  Task<Result<bool>> clean_one();
  // The dead data, if there is so much that clean_one() frees it without a pause; otherwise 0.
  uint64_t due_bytes() const;

 private:
  struct User;
  // A segment that is worth rewriting although space is not short. 0: none.
  uint32_t half_dead() const;
  void pause_after(uint64_t bytes);
  Task<Result<void>> move_out(uint32_t segment);
  Task<Result<uint64_t>> move_groups(User user, uint32_t segment);

  const uint64_t bytes_per_second_;
  ChunkTable& chunks_;
  ValueLog& log_;
  KvReader& reader_;
  LogRuns& runs_;
  SegmentRecords& segments_;
  BatchQueue& batches_;
  SpaceGuard& space_;
  StoreHealth& health_;
  TaskGroup& tasks_;

  TimePoint clean_again_at_{};
  TimePoint move_again_at_{};  // after a failed move
};

}  // namespace cairn
