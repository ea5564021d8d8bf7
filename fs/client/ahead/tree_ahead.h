// TreeAhead lists directories before a program reaches them, while it walks a tree over a network, as `find`, `du` and
// `git status` do. It expects the subdirectories of the current directory, and those that follow it in its parent.
//
// It lists only directories whose leases this mount holds, so it causes no recalls.
//
// Event-loop thread only. Its tasks run in the client's TaskGroup.
#pragma once

#include <cstdint>
#include <functional>
#include <unordered_map>
#include <unordered_set>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/client/inodes.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/names.h"

namespace cairn {

class TreeAhead {
 public:
  // Lists a whole directory, with attributes.
  using List = std::function<Task<void>(InodeId)>;
  TreeAhead(World& world, const MasterLink& master, const LeaseKeeper& leases, Inodes& inodes, Names& names,
            TaskGroup& tasks, List list);

  enum class Visit : uint8_t { kLookup, kListing };
  // A program's request has made the mount list this directory.
  void note_listed(InodeId directory, Visit visit);
  // Whether the directory was or is being listed ahead, and no program has used it yet. If so, await enter().
  bool expects(InodeId directory) const { return expected_.contains(directory); }
  // Waits briefly for its listing.
  Task<void> enter(InodeId directory, Visit visit);

 private:
  void list_around(const Inode& directory);
  Task<void> list(InodeId directory);

  Clock& clock_;
  const MasterLink& master_;
  const LeaseKeeper& leases_;
  Inodes& inodes_;
  Names& names_;
  TaskGroup& tasks_;
  List list_;
  std::unordered_map<InodeId, uint32_t> signs_;  // of a walk in each directory: its listing, and visits of children
  std::unordered_set<InodeId> expected_;
  std::unordered_set<InodeId> listing_;
  Condition listed_;
  Counter& listed_ahead_;
};

}  // namespace cairn
