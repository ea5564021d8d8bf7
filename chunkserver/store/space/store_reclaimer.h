// StoreReclaimer makes the space of deleted data free again, in the background. It also keeps SpaceGuard up to date.
//
// Event-loop thread only. Its task belongs to the given group, and runs while there is work.
#pragma once

#include <algorithm>
#include <cstdint>

#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/space/segment_cleaner.h"
#include "chunkserver/store/space/space_guard.h"
#include "chunkserver/store/space/table_merger.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StoreReclaimer {
 public:
  StoreReclaimer(const ValueLog& log, SegmentRecords& segments, SegmentCleaner& cleaner, TableMerger& merger,
                 SpaceGuard& space, StoreHealth& health, TaskGroup& tasks)
      : log_(log),
        segments_(segments),
        cleaner_(cleaner),
        merger_(merger),
        space_(space),
        health_(health),
        tasks_(tasks) {}

  // Call it when there may be work.
  void kick();
  // Space that is about to be freed, or that SpaceGuard does not show as free yet.
  uint64_t freeing_bytes() const { return std::max(due_bytes(), step_bytes_); }

 private:
  Task<void> run();
  Task<Result<void>> reclaim_in_steps();
  uint64_t due_bytes() const;

  const ValueLog& log_;
  SegmentRecords& segments_;
  SegmentCleaner& cleaner_;
  TableMerger& merger_;
  SpaceGuard& space_;
  StoreHealth& health_;
  TaskGroup& tasks_;
  bool running_ = false;
  bool cleaning_ = false;    // the cleaner may be able to free more
  uint64_t step_bytes_ = 0;  // the parts stop counting data before they have freed it
};

}  // namespace cairn
