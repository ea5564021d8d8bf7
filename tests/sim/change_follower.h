// ChangeFollower: a program that keeps a copy of a tree only by reading its list of changes, while faults happen. It
// reads a file again after `written`, and remembers the names at each snapshot.
#pragma once

#include <map>
#include <set>
#include <string>

#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"
#include "tests/support/listed_tree.h"

namespace cairn {

// As `cairn changes on` does, for root.
Task<Result<void>> begin_change_list(FileSystem& fs, InodeId top);
// check_change_list() for the root directory, on the leader.
std::string check_root_list(SimCluster& cluster);

class ChangeFollower {
 public:
  // Begins the list of the empty directory. The mount must have no faults of its own.
  Task<Result<void>> start(SimCluster* cluster, size_t mount, InodeId top);
  // Call these when the cluster is quiet. They return what is wrong, or nothing.
  std::string compare(const TreeState& tree) const;
  std::string compare_snapshot(const std::string& name, const TreeState& snapshot) const;

 private:
  Task<void> follow(SimNode* node, FileSystem* fs, InodeId top, ChangePosition position);
  void take(const ListedChange& change);
  Task<void> read_outdated(FileSystem* fs);

  ListedTree tree_;
  std::map<std::string, ListedTree::Names> snapshots_;
  std::map<InodeId, std::string> contents_;
  std::set<InodeId> outdated_;
  std::string failure_;
};

}  // namespace cairn
