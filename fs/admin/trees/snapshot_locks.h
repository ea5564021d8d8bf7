// Sets, lists and ends the locks of snapshots (docs/locked-snapshots.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fs/admin/cluster/masters.h"
#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

// Fails unless the directory's cluster can set such a lock. The masters would silently shorten it. Blocking.
Result<void> check_can_lock(const MountedDirectory& directory, uint64_t lock_ms);
// The time until the lock of a snapshot ends; 0: it has none. Blocking.
Result<uint64_t> lock_left_ms(const MountedDirectory& directory, const std::string& name);
// Sets or extends the lock of a snapshot, and returns the time that is left. Blocking.
Result<uint64_t> lock_snapshot(const MountedDirectory& directory, const std::string& name, uint64_t lock_ms);

// Of the whole cluster, oldest first.
Task<Result<std::vector<LockedSnapshot>>> list_locked_snapshots(RealWorld& world, Cluster cluster);

struct UnlockWish {
  std::string directory;  // its path from the root of the cluster, unless `inode` is set
  InodeId inode;
  std::string name;  // ignored with `since`
  std::optional<int64_t> since;
};
// Call it before anything else uses the world's network, because it needs a master's certificate.
Task<Result<UnlockSnapshotsReply>> unlock_snapshots(RealWorld& world, Cluster cluster, UnlockWish wish);

}  // namespace cairn
