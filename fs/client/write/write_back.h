// WriteBack decides when a file is synced in the background, for data that no program syncs. It repeats attempts that
// got no answer.
//
// Event-loop thread only. Its tasks run in the writer's TaskGroup.
#pragma once

#include <functional>
#include <utility>

#include "common/runtime/task_group.h"
#include "fs/client/write/pending_attributes.h"

namespace cairn {

// The longest time from a write until it is synced in the background.
inline constexpr Duration kWriteBackDelay = std::chrono::milliseconds(300);
// Pause before an attempt without an answer is repeated.
inline constexpr Duration kWriteBackRetry = std::chrono::seconds(1);
// Files that are closed within this interval are synced together: one sync on each server for many files, instead of
// one for each. It is short, because data that is not synced is lost if this machine fails.
inline constexpr Duration kCloseBeat = std::chrono::milliseconds(25);

class WriteBack {
 public:
  // `sync`: makes everything that was written durable, and commits it.
  using Sync = std::function<Task<Result<void>>()>;
  // `next_due`: shared by all files of the mount. They are written back together, so that a disk syncs once for all.
  WriteBack(const PendingAttributes& pending, TimePoint& next_due, TaskGroup& tasks, Sync sync)
      : pending_(pending), next_due_(next_due), tasks_(tasks), sync_(std::move(sync)) {}

  // Call after each write. Has no effect if an attempt is already planned.
  void plan();
  // Starts a sync now, to free the memory of KeptWrites. Has no effect while an earlier call's sync is running.
  void hurry();
  bool planned() const { return planned_; }
  // Call when the last handle that can write was closed. Syncs at the next multiple of kCloseBeat, and seals the
  // chunks unless the file is open for writing again.
  void last_close() { tasks_.spawn(sync_closed()); }

 private:
  void plan_after(Duration delay);
  Task<void> run(Duration delay);
  Task<void> sync_closed();
  Task<void> sync_now();

  const PendingAttributes& pending_;
  TimePoint& next_due_;
  TaskGroup& tasks_;
  Sync sync_;
  bool planned_ = false;
  bool hurrying_ = false;
};

}  // namespace cairn
