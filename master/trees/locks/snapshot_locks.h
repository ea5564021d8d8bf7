// SnapshotLocks is the leader's part of locked snapshots: it limits their length, lists and ends them, and reserves
// the requests that could destroy their data for a master's certificate. The state machine has the rules
// (master/namespace/snapshot_locks/).
//
// Loop thread only.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/rpc/rpc.h"
#include "master/core/core.h"

namespace cairn {

class SnapshotLocks {
 public:
  // `longest`: snapshots.lock_max.
  SnapshotLocks(MasterCore& core, Duration longest)
      : core_(core), max_ms_(static_cast<uint64_t>(longest / std::chrono::milliseconds(1))) {}

  uint64_t max_ms() const { return max_ms_; }
  // Whether the operation asks for a lock.
  static bool asks_for_lock(const MetaOp& op);
  // Shortens the locks of an operation that is about to be proposed. Fails if it needs a lock, but cannot have one.
  Result<void> limit(MetaOp& op) const;

  // kPermission if a lock holds, and the caller has an administrator's certificate. `doing` is the message's subject.
  Result<void> check_may_endanger(const RpcConnection& caller, std::string_view doing) const;

  // Adds to the refusal of check_goals_kept() when the goal can change. The state machine cannot add that: its replies
  // are stored, and must be equal on masters of all versions.
  Task<Error> explain_kept_goal(InodeId file, Error refusal);

  Task<Result<LockedSnapshotsReply>> list(LockedSnapshotsRequest request);
  Task<Result<UnlockSnapshotsReply>> unlock(UnlockSnapshotsRequest request);

 private:
  MasterCore& core_;
  const uint64_t max_ms_;
};

}  // namespace cairn
