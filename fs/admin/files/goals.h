// The goals of files, and of new files in directories.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "fs/admin/files/goal_text.h"
#include "fs/admin/files/mounted_file.h"
#include "fs/admin/progress.h"

namespace cairn {

Task<Result<FileGoal>> get_goal(RealWorld& world, MountedFile file);
// Whether the file's cluster has any snapshot.
Task<Result<bool>> cluster_has_snapshots(RealWorld& world, MountedFile file);
// `label`: as in StatusRequest::cold_label.
Task<Result<ColdStatus>> get_cold_status(RealWorld& world, Cluster cluster, std::string label);

// Changes the cluster's default. `min_copies`: 0 keeps it, up to `copies`. Returns the new minimum.
Task<Result<int>> set_default_goal(RealWorld& world, Cluster cluster, int copies, int min_copies);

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
// remaining targets if the masters stop answering. Called again after an interruption, it only reads the files
// that already have the goal, up to the first one that does not. A number of copies is always set on files with data.
Task<Result<void>> set_goals(RealWorld& world, std::vector<GoalTarget> targets, FileGoal goal, ReportGoalSet report,
                             ShowProgress show);

}  // namespace cairn
