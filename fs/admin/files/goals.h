// The number of replicas of files, and of new files in directories.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "fs/admin/files/mounted_file.h"
#include "fs/admin/progress.h"

namespace cairn {

struct FileGoal {
  int copies = 0;
  std::string label;   // of the preferred disks; empty: none
  int min_copies = 0;  // that fsync requires
};
Task<Result<FileGoal>> get_goal(RealWorld& world, MountedFile file);

struct GoalTarget {
  std::string path;
  Cluster cluster;
  std::vector<InodeId> inodes;
};

// The file at `path`; if `recursive`, also everything below it on the same mount. Symbolic links below it are not
// followed. Blocking.
Result<GoalTarget> find_goal_target(const std::string& path, bool recursive, const ShowProgress& show);

// Receives the number of inodes of a target that have changed.
using ReportGoalSet = std::function<void(const GoalTarget& target, const Result<size_t>& changed)>;
// All targets must be on one cluster. They share a session; the result tells whether it could be opened. Skips the
// remaining targets if the masters stop answering.
Task<Result<void>> set_goals(RealWorld& world, std::vector<GoalTarget> targets, FileGoal goal, ReportGoalSet report,
                             ShowProgress show);

}  // namespace cairn
