#include "fs/admin/trees/snapshot_locks.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/namespace/keep_rules.h"
#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

Result<void> check_can_lock(const MountedDirectory& directory, uint64_t lock_ms) {
  if (lock_ms == 0) return {};
  const Result<TreeInfoReply> settings = directory.settings();
  return settings ? check_lock_length(lock_ms, settings->lock_max_ms.value_or(0)) : settings.error();
}

Result<uint64_t> lock_snapshot(const MountedDirectory& directory, const std::string& name, uint64_t lock_ms) {
  Result<void> done = check_can_lock(directory, lock_ms);
  if (done) done = directory.apply(SnapshotOp{.name = name, .lock_ms = lock_ms, .lock_only = true});
  return done ? lock_left_ms(directory, name) : done.error();
}

Result<uint64_t> lock_left_ms(const MountedDirectory& directory, const std::string& name) {
  const Result<TreeInfoReply> info = directory.settings_and_snapshots();
  if (!info) return info.error();
  const auto snapshot = std::ranges::find(info->snapshots, name, &SnapshotInfo::name);
  return snapshot == info->snapshots.end() ? uint64_t{0} : snapshot->locked_ms;
}

Task<Result<std::vector<LockedSnapshot>>> list_locked_snapshots(RealWorld& world, Cluster cluster) {
  std::vector<LockedSnapshot> all;
  for (;;) {
    const LockedSnapshotsRequest request{.after = all.empty() ? 0 : all.back().snapshot.epoch};
    Result<LockedSnapshotsReply> page = co_await ask_masters(world, cluster, request, kAskLimit);
    if (!page) co_return page.error();
    std::ranges::move(page->snapshots, std::back_inserter(all));
    if (!page->more) co_return all;
  }
}

Task<Result<UnlockSnapshotsReply>> unlock_snapshots(RealWorld& world, Cluster cluster, UnlockWish wish) {
  if (const auto secured = use_client_tls(world, cluster.masters, /*prefers_master=*/true); !secured)
    co_return secured.error();
  UnlockSnapshotsRequest request{.path = wish.directory, .name = wish.name, .since = wish.since};
  if (wish.inode) {
    const Result<std::vector<LockedSnapshot>> locked = co_await list_locked_snapshots(world, cluster);
    if (!locked) co_return locked.error();
    const auto found = std::ranges::find(*locked, wish.inode, &LockedSnapshot::directory);
    if (found == locked->end())
      co_return Error(ErrorCode::kNotFound,
                      "the directory itself has no locked snapshots: use a path from the "
                      "cluster's root, as 'cairn snapshot list --locked' shows it");
    request.path = found->path;
  }
  Result<UnlockSnapshotsReply> reply = co_await ask_masters(world, cluster, std::move(request), kAskLimit);
  if (!reply.failed_with(ErrorCode::kUnauthorized)) co_return reply;
  co_return Error(ErrorCode::kUnauthorized, reply.error().context + ": run this command as root on a master's machine");
}

}  // namespace cairn
