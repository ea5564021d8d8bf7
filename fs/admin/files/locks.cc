#include "fs/admin/files/locks.h"

#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

namespace {

// Longer than the session timeout: the masters wait for mounts that do not answer.
constexpr Duration kLockLimit = std::chrono::seconds(30);

}  // namespace

Task<Result<ListLocksReply>> list_locks(RealWorld& world, Cluster cluster, InodeId inode) {
  return ask_masters(world, std::move(cluster), ListLocksRequest{.inode = inode}, kLockLimit, kLockLimit);
}

Task<Result<BreakLocksReply>> break_locks(RealWorld& world, MountedFile file) {
  return ask_masters(world, file.cluster, BreakLocksRequest{.inode = file.inode}, kLockLimit, kLockLimit);
}

Task<Result<WhyReply>> explain_waits(RealWorld& world, MountedFile file) {
  return ask_masters(world, file.cluster, WhyRequest{.inode = file.inode}, kLockLimit);
}

}  // namespace cairn
