// Tending: decides when the state machine does the background work of trash, snapshots and quotas (TendTrees). Also
// purges the trash early if writers find no space, and recalls what mounts have cached of deleted snapshots.
//
// Loop thread only.
#pragma once

#include "master/chunks/chunks.h"
#include "master/sessions/sessions.h"

namespace cairn {

class Tending {
 public:
  Tending(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks)
      : core_(core), kept_(kept), sessions_(sessions), chunks_(chunks) {}

  // Does one step. Returns whether there was something to do.
  Task<bool> step();

 private:
  uint64_t trash_to_purge(const TreeCounters& trees);
  Task<void> recall_deleted();

  MasterCore& core_;
  Sessions::Kept& kept_;
  Sessions& sessions_;
  Chunks& chunks_;
  TimePoint purged_at_{};                   // for a writer without space
  uint64_t trash_goal_bytes_ = UINT64_MAX;  // purge until the trash has no more than this
  bool recall_deleted_ = true;              // the previous leader may not have finished
  TimePoint recalled_at_{};
};

}  // namespace cairn
