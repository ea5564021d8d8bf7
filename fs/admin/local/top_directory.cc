#include "fs/admin/local/top_directory.h"

#include <unistd.h>

#include "common/base/version.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/run_on_loop.h"
#include "fs/client/master/master_link.h"
#include "fs/fuse/callers/own_users.h"

namespace cairn {

namespace {

Task<Result<void>> own_top_directory(RealWorld& world, std::vector<Address> masters, uint32_t user, uint32_t group) {
  Result<InfoReply> top = co_await ask_masters(world, masters, InfoRequest{.inode = kRootInode, .count = 1}, kAskLimit);
  if (!top) co_return top.error();
  if (top->attributes.uid != 0) co_return Result<void>();
  const ClientOptions options{.masters = std::move(masters), .program = "cairn local " + std::string(version())};
  MasterLink link(world, options);
  Result<void> done = co_await link.open_session();
  if (done) {
    const SetAttributesOp owner{.inode = kRootInode, .uid = user, .gid = group};
    Result<MutationReply> changed = co_await link.mutate(owner);
    if (!changed) done = changed.error();
  }
  co_await link.close(world.clock().now() + kAskLimit);
  co_return done;
}

}  // namespace

Result<void> give_top_directory_to_user(const LocalCluster& cluster) {
  const uint32_t user = own_users().outside(::geteuid());
  const uint32_t group = own_groups().outside(::getegid());
  if (user == 0) return {};
  Result<std::vector<Address>> masters = parse_masters(cluster.masters());
  if (!masters) return masters.error();
  Result<void> given = run_on_loop(own_top_directory, *masters, user, group);
  return given ? given : given.error().in("changing the owner of the top directory");
}

}  // namespace cairn
