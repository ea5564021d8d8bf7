// WarningWatch collects the leader's warnings for the status and the metrics, except those about certificates and about
// the group of masters.
//
// Loop thread only. Lives for one term.
#pragma once

#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/overview.h"
#include "master/core/core.h"
#include "master/sessions/sessions.h"
#include "master/trees/trees.h"

namespace cairn {

class WarningWatch {
 public:
  WarningWatch(MasterCore& core, const Overview& overview, Trees& trees, uint64_t inodes_max);
  void start() { tasks_.spawn(run()); }

  // Updates the warnings about snapshots, quotas, exports and mirrors, which may need the disk. Returns the mirrors.
  Task<std::vector<MirrorStatus>> read_trees();
  // Never waits. The warnings from read_trees() may be a few seconds old.
  std::vector<Warning> warnings() const;

 private:
  Task<void> run();

  MasterCore& core_;
  const Overview& overview_;
  Trees& trees_;
  const uint64_t inodes_max_;
  std::vector<Warning> of_trees_;
  TaskGroup tasks_;
};

}  // namespace cairn
