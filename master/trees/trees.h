// Trees: what the leader does for trash, snapshots and quotas. The state machine has the records and the rules
// (master/namespace). This class connects the parts that prepare its commands and run in the background.
//
// Loop thread only.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/namespace/operations.h"
#include "common/runtime/task_group.h"
#include "master/trees/clone_filler.h"
#include "master/trees/cold_savings.h"
#include "master/trees/locks/snapshot_locks.h"
#include "master/trees/mirror_expiry.h"
#include "master/trees/mirror_watch.h"
#include "master/trees/schedules.h"
#include "master/trees/tending.h"
#include "master/trees/tree_needs.h"

namespace cairn {

class Trees {
 public:
  // `lock_max`: as for SnapshotLocks.
  Trees(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Duration lock_max,
        Tending::RecordEvent record_event);
  // Call this once, when the term begins.
  void start();

  Orders& orders() { return orders_; }
  CloneFiller& clones() { return clones_; }
  ColdSavings& savings() { return savings_; }
  MirrorWatch& mirrors() { return mirrors_; }
  SnapshotLocks& locks() { return locks_; }
  SnapshotReaders& readers() { return readers_; }

  // ---- operations of sessions
  // For all operations, before they are described. Decides whether a change of quotas freezes the mounts. Keep the
  // permit until the operation is applied.
  Result<Semaphore::Permit> admit(MetaOp& op);
  // For those with Description::about_trees, just before they are proposed. Completes the operation, and prepares the
  // mounts. Keep `pass` until it is applied.
  Task<Result<void>> prepare(MetaOp& op, SnapshotGate::Pass& pass, TimePoint deadline);
  // For the same, after `pass` has ended. `repeated`: as in MutationReply.
  Task<void> applied(InodeId directory, bool repeated);
  // For all operations that have failed. If escrow was in the way, asks the mounts to return it, and ends the
  // silent ones.
  void refused(const Error& error);

  // Adds the trash to the free space, and applies the limits of trees.
  Task<Result<StatFsReply>> adjust_space(StatFsRequest request, Goal goal, StatFsReply space);
  // The data with this goal for which purging the trash would make room.
  uint64_t purgeable_bytes(Goal goal) const;
  Task<std::vector<Warning>> warnings();

 private:
  Task<Result<void>> check_user(const MetaOp& op);
  Task<Result<void>> prepare_mirror(MirrorOp& op, TreeNeeds needs, SnapshotGate::Pass& pass, TimePoint deadline);
  Task<Result<void>> enter_gate(TreeNeeds needs, SnapshotGate::Pass& pass, Urgency urgency, TimePoint deadline);
  Task<void> tend();
  Task<void> fill_clones();
  Task<void> keep_schedules();
  Task<void> thin_mirrors();
  Task<void> end_grace_periods();
  // Waits for `time`, or until an operation may have left work.
  Task<void> rest(Duration time);

  MasterCore& core_;
  Lapses& lapses_;
  Chunks& chunks_;
  Orders orders_;
  Freezer freezer_;
  SnapshotGate gate_;
  SnapshotReaders readers_;
  SnapshotLocks locks_;
  MirrorExpiry expiry_{core_, chunks_, gate_, readers_};
  Schedules schedules_;
  CloneFiller clones_;
  Tending tending_;
  ColdSavings savings_{core_};
  MirrorWatch mirrors_{core_};
  std::map<AccountId, TimePoint> reclaimed_;  // when escrow of these accounts was last reclaimed
  Mutex first_limits_{core_.world().executor()};  // held for a CreateTreeOp that freezes the mounts
  uint64_t first_rules_version_ = 0;              // when the term began
  Condition work_;
  TaskGroup tasks_;
};

}  // namespace cairn
