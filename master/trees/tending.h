// Tending: decides when the state machine does the background work of trash, snapshots and quotas (TendTrees). If
// writers find no space, it frees the removed files of silent mounts, and then purges the trash early. It also recalls
// what mounts have cached of deleted snapshots.
//
// Loop thread only.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "master/chunks/chunks.h"
#include "master/sessions/sessions.h"

namespace cairn {

class Tending {
 public:
  using RecordEvent = std::function<void(std::string text)>;

  // `record_event` is called when the trash is purged early, at most once per hour.
  Tending(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, RecordEvent record_event)
      : core_(core), kept_(kept), sessions_(sessions), chunks_(chunks), record_event_(std::move(record_event)) {}

  // Does one step. Returns whether there was something to do.
  Task<bool> step();
  // Within the last hour.
  bool has_purged_early() const;

 private:
  bool lacks_space() const;
  uint64_t trash_to_purge(const TreeCounters& trees);
  Task<void> recall_deleted();

  MasterCore& core_;
  Sessions::Kept& kept_;
  Sessions& sessions_;
  Chunks& chunks_;
  const RecordEvent record_event_;
  TimePoint purged_at_ = TimePoint::min();  // for a writer without space
  TimePoint freed_at_ = TimePoint::min();   // likewise, removed files of silent mounts
  TimePoint next_event_at_ = TimePoint::min();
  uint64_t trash_goal_bytes_ = UINT64_MAX;  // purge until the trash has no more than this
  bool recall_deleted_ = true;              // the previous leader may not have finished
  TimePoint recalled_at_{};
};

}  // namespace cairn
