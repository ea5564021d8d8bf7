// CheckpointMaker: creates checkpoints of the state when enough has changed, and removes log entries that are no longer
// needed after that.
//
// Loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "common/runtime/blocking_pool.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "master/consensus/applier.h"
#include "master/consensus/engine.h"
#include "master/consensus/log_store.h"
#include "master/consensus/raft_steps.h"
#include "master/consensus/snapshot_store.h"

namespace cairn {

class CheckpointMaker {
 public:
  // `files`: the thread that removes parts of the log. `pinned`: see CheckpointExchange::pinned(). `slowest`: the
  // newest entry that all other masters have, if this one leads; UINT64_MAX otherwise.
  CheckpointMaker(World& world, const ReplicatedLogOptions& options, StateMachine& machine, const Applier& applier,
                  SnapshotStore& snapshots, LogStore& log, BlockingPool& files, RaftSteps& steps,
                  std::function<LogIndex()> pinned, std::function<LogIndex()> slowest);

  // Creates checkpoints from now on, when they are due.
  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

  // The state machine has applied the entries up to `index`. `changed`: they had commands.
  void on_applied(LogIndex index, bool changed);
  // See ReplicatedLog::checkpoint().
  Task<Result<LogIndex>> make();
  // Waits for a checkpoint that is being created. No other begins while the permit exists.
  Task<Semaphore::Permit> pause() { return mutex_.lock(); }

  LogIndex newest() const { return newest_; }

 private:
  Task<void> run();
  bool is_due() const;
  Task<Result<void>> purge_log(Checkpoint checkpoint, LogIndex pinned);

  Clock& clock_;
  const std::string boot_id_;
  const ReplicatedLogOptions& options_;
  StateMachine& machine_;
  const Applier& applier_;
  SnapshotStore& snapshots_;
  LogStore& log_;
  BlockingPool& files_;
  RaftSteps& steps_;
  const std::function<LogIndex()> pinned_;
  const std::function<LogIndex()> slowest_;
  LogIndex newest_ = 0;
  LogIndex applied_ = 0;
  uint64_t logged_bytes_ = 0;              // LogStore::appended_bytes() at the last checkpoint
  std::optional<TimePoint> first_change_;  // when the oldest change without a checkpoint was applied
  Mutex mutex_;
  std::unique_ptr<BlockingPool> pool_;
  TaskGroup tasks_;
};

}  // namespace cairn
