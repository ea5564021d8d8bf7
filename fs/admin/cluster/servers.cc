#include "fs/admin/cluster/servers.h"

#include <algorithm>
#include <iterator>

#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/server_names.h"

namespace cairn {

namespace {

constexpr Duration kRemoveLimit = std::chrono::seconds(60);  // the master checks every chunk of the server

}  // namespace

Task<Result<std::vector<ServerStatus>>> list_servers(RealWorld& world, Cluster cluster, ServerId only) {
  ServerDisksRequest request{.server = only};
  std::vector<ServerStatus> servers;
  for (bool more = true; more;) {
    Result<ServerDisksReply> page = co_await ask_masters(world, cluster, request, kAskLimit);
    if (!page) co_return page.error();
    std::ranges::move(page->servers, std::back_inserter(servers));
    more = page->more && !page->servers.empty();
    if (more) request.after = servers.back().server;
  }
  co_return servers;
}

Result<ServerId> choose_server(const std::vector<ServerStatus>& servers, const std::string& name) {
  std::vector<ServerName> names;
  for (const ServerStatus& server : servers)
    names.push_back({.id = to_string(server.server), .address = server.address});
  const Result<size_t> found = find_by_name(names, name, "chunkserver");
  if (!found) return found.error();
  return servers[*found].server;
}

Task<Result<CareForServerReply>> care_for_server(RealWorld& world, Cluster cluster, ServerId server,
                                                 ServerChange change) {
  CareForServerRequest request{.server = server, .care = change.care, .for_ms = change.for_ms, .folder = change.folder};
  return ask_masters(world, std::move(cluster), std::move(request), kAskLimit);
}

Task<Result<RemoveServerReply>> remove_server(RealWorld& world, Cluster cluster, ServerId server, bool force) {
  const RemoveServerRequest request{.server = server, .force = force};
  return ask_masters(world, std::move(cluster), request, kRemoveLimit, kRemoveLimit);
}

Task<Result<void>> set_balancing(RealWorld& world, Cluster cluster, bool on) {
  Result<EmptyReply> done = co_await ask_masters(world, std::move(cluster), SetBalancingRequest{!on}, kAskLimit);
  co_return done ? Result<void>() : done.error();
}

}  // namespace cairn
