#include "fs/admin/cluster/servers.h"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <ranges>

#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

namespace {

constexpr Duration kRemoveLimit = std::chrono::seconds(60);  // the master checks every chunk of the server

constexpr size_t kListedMax = 10;  // chunkservers in an error message; `cairn status` lists all

std::string describe_servers(const std::vector<ServerStatus>& servers) {
  if (servers.empty()) return "the cluster has none";
  std::string list;
  for (const ServerStatus& server : servers | std::views::take(kListedMax))
    list += (list.empty() ? "" : ", ") + to_string(server.server) + " (" + server.address + ")";
  if (servers.size() > kListedMax) list += fmt::format(" and {} more (cairn status)", servers.size() - kListedMax);
  return "the chunkservers are " + list;
}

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
  std::vector<ServerId> found;
  const Result<Address> address = parse_address(name);  // with or without "tcp:"
  for (const ServerStatus& server : servers)
    if ((address && server.address == to_string(*address)) ||
        (!name.empty() && to_string(server.server).starts_with(name)))
      found.push_back(server.server);
  if (found.size() == 1) return found.front();
  if (found.size() > 1)
    return Error(ErrorCode::kInvalid, "'" + name + "' matches several chunkservers: use more digits of the id");
  return Error(ErrorCode::kInvalid,
               "no chunkserver has the id or address '" + name + "'; " + describe_servers(servers));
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
