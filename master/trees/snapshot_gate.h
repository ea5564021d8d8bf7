// SnapshotGate: prepares the mounts for a command that makes or deletes snapshots, or changes the rules of trash and
// quotas. It recalls what the command changes, and freezes the mounts if necessary. One command passes at a time, but
// commands for different directories wait for their mounts in parallel.
//
// Loop thread only. Must outlive its Passes.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "common/runtime/sync.h"
#include "master/sessions/recalls.h"
#include "master/trees/freezer.h"

namespace cairn {

class SnapshotGate {
 public:
  SnapshotGate(MasterCore& core, Sessions::Kept& kept, Freezer& freezer)
      : core_(core), kept_(kept), freezer_(freezer), unlocked_(core.world().executor()) {}

  // Keep it until the command is applied, or has failed. Its end thaws the mounts.
  class Pass {
   public:
    Pass() = default;
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
    ~Pass();
    uint64_t sessions_below() const { return turn_.sessions_below(); }

   private:
    friend class SnapshotGate;
    SnapshotGate* gate_ = nullptr;
    std::vector<InodeId> locked_;
    Recalls::Change change_;
    Freezer::Turn turn_;
  };
  // `directories`: those whose list of snapshots changes. `freeze`, `urgency`: as for Freezer::freeze().
  Task<Result<void>> enter(Pass& pass, std::vector<InodeId> directories, std::optional<TreeScope> freeze,
                           Urgency urgency, TimePoint deadline);
  // If the TreeRules have changed since the last call, gives them to the mounts. Waits for those that write in `scope`.
  Task<void> announce_rules(TreeScope scope);

 private:
  MasterCore& core_;
  Sessions::Kept& kept_;
  Freezer& freezer_;
  std::set<InodeId> locked_;  // the directories of all Passes
  Condition unlocked_;
  uint64_t announced_ = 0;  // TreeRules::version
};

}  // namespace cairn
