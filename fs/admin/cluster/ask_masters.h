// Sends a request to the leading master. Only for the sources of fs/admin.
#pragma once

#include <algorithm>
#include <memory>

#include "common/proto/methods.h"
#include "common/rpc/leader_hint.h"
#include "common/rpc/rpc_typed.h"
#include "fs/admin/cluster/masters.h"
#include "fs/client/master/leader_finder.h"

namespace cairn {

// How long a command waits for a leader: longer than an election takes.
inline constexpr Duration kLeaderPatience = std::chrono::seconds(4);
// The time limit of most commands.
inline constexpr Duration kAskLimit = std::chrono::seconds(8);

// Sends a request to the leader, whichever master that is, until there is an answer or `limit` has passed. An attempt
// without an answer is repeated after `attempt`.
template <class Request>
Task<Result<typename Method<Request>::Reply>> ask_masters(RealWorld& world, Cluster cluster, Request request,
                                                          Duration limit, Duration attempt = kMasterAttempt) {
  TimePoint deadline = world.clock().now() + limit;
  Result<std::shared_ptr<Credentials>> secured = use_client_tls(world, cluster.masters);
  if (!secured) co_return secured.error();
  LeaderFinder finder(world, cluster.masters, "cairn");
  finder.set_cluster(cluster.id);
  finder.start();
  Result<typename Method<Request>::Reply> reply(ErrorCode::kUnavailable);
  do {
    Result<void> found = co_await finder.wait_found(std::min(deadline, world.clock().now() + kLeaderPatience));
    if (!found) {
      reply = found.error();
      break;
    }
    reply = co_await finder.ask_once(request, deadline, attempt);
  } while (!reply && is_masters_trouble(reply.code()) && world.clock().now() < finder.extended(deadline));
  co_await finder.stop();
  if (!reply && leader_hint(reply.error()))
    reply = Error(ErrorCode::kNotLeader, "the leader keeps changing: try again, or see 'cairn master status'");
  co_return reply;
}

}  // namespace cairn
