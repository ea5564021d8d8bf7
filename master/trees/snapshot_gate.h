// SnapshotGate: prepares the mounts for a command that makes or deletes snapshots, or changes the rules of trash and
// quotas. It lets one such command pass at a time, recalls what it changes, and freezes the mounts if necessary.
//
// Loop thread only.
#pragma once

#include <optional>
#include <vector>

#include "common/runtime/sync.h"
#include "master/sessions/recalls.h"
#include "master/trees/freezer.h"

namespace cairn {

class SnapshotGate {
 public:
  SnapshotGate(MasterCore& core, Sessions& sessions, Recalls& recalls, Freezer& freezer)
      : core_(core), sessions_(sessions), recalls_(recalls), freezer_(freezer), mutex_(core.world().executor()) {}

  // Keep it until the command is applied, or has failed. Its end thaws the mounts.
  class Pass {
   public:
    Pass() = default;
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
    ~Pass() {
      if (frozen_) frozen_->thaw();
    }
    uint64_t sessions_below() const { return sessions_below_; }

   private:
    friend class SnapshotGate;
    Semaphore::Permit lock_;
    Recalls::Change change_;
    Freezer* frozen_ = nullptr;
    uint64_t sessions_below_ = 0;
  };
  // `directories`: those whose list of snapshots changes.
  Task<Result<void>> enter(Pass& pass, std::vector<InodeId> directories, std::optional<Freezer::For> freeze,
                           TimePoint deadline);
  // If the TreeRules have changed since the last call, gives them to the mounts.
  Task<void> announce_rules();

 private:
  MasterCore& core_;
  Sessions& sessions_;
  Recalls& recalls_;
  Freezer& freezer_;
  Mutex mutex_;
  uint64_t announced_ = 0;  // TreeRules::version
};

}  // namespace cairn
