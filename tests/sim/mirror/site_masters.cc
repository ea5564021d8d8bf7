#include "tests/sim/mirror/site_masters.h"

#include <utility>

#include "common/rpc/rpc_typed.h"
#include "master/core/dump_maker.h"
#include "master/restore/import.h"
#include "tests/sim/damaged_block.h"

namespace cairn::mirror {
namespace {

constexpr Duration kMastersAnswerWithin = 120s;

Result<size_t> wait_for_leader(SimCluster& cluster) {
  cluster.simulator().run_until([&] { return cluster.leading_master().has_value(); }, kMastersAnswerWithin);
  if (const std::optional<size_t> leader = cluster.leading_master()) return *leader;
  return Error(ErrorCode::kUnavailable, "no master leads");
}

template <class Request>
Task<Result<typename Method<Request>::Reply>> call_master(World& world, Address master, Request request) {
  RpcClient client(world, master, {});
  auto answer = co_await typed_call(client, std::move(request), {.deadline = world.clock().now() + 20s});
  co_await client.stop();
  if (!answer) co_return answer.error();
  co_return std::move(answer->reply);
}

// Repeats the request until the reply `is_good`.
template <class Request, class Judge>
Result<typename Method<Request>::Reply> ask_site_leader(SimSite& site, const Request& request, Judge is_good) {
  SimCluster& cluster = site.cluster();
  for (const TimePoint end = cluster.simulator().now() + kMastersAnswerWithin;; cluster.simulator().run_for(500ms)) {
    const Result<size_t> leader = wait_for_leader(cluster);
    if (!leader) return leader.error();
    auto reply = site.observe(call_master(cluster.mount_node(0), cluster.master_server(*leader)->address(), request));
    if (reply && is_good(*reply)) return reply;
    if (cluster.simulator().now() > end)
      return reply ? Error(ErrorCode::kTimeout, "the leader's answer does not change") : reply.error();
  }
}

Result<void> replace_masters(SimCluster& cluster, size_t successor, const std::string& dump) {
  SimNode& node = cluster.master(successor);
  const std::string address = to_string(cluster.master_server(successor)->address());
  cluster.lose_masters(successor);
  if (Result<void> written = write_file(node.disk(), "/dump", dump); !written) return written;
  const Result<ImportResult> imported = import_dump(node.disk(), {.dump = "/dump",
                                                                  .folder = "/master",
                                                                  .address = address,
                                                                  .master = MasterId{node.random().next_u64()},
                                                                  .wall_ns = node.clock().wall().ns,
                                                                  .boot_id = node.boot_id(),
                                                                  .open_kv = open_damageable_store});
  if (!imported) return imported.error();
  cluster.start_master(successor);
  return {};
}

}  // namespace

Result<std::vector<MirrorStatus>> statuses_of_mirrors(SimSite& site) {
  Result<StatusReply> status = ask_site_leader(site, StatusRequest{.sessions_max = 1}, [](auto&) { return true; });
  if (!status) return status.error();
  return std::move(status->mirrors);
}

Result<std::string> dump_metadata(SimSite& site) {
  SimCluster& cluster = site.cluster();
  const Result<size_t> leader = wait_for_leader(cluster);
  if (!leader) return leader.error();
  DumpMaker maker(cluster.master_server(*leader)->machine().records(), "cairn-sim",
                  cluster.master(*leader).clock().wall().ns);
  std::string dump;
  while (!maker.ended()) {
    const Result<std::string> part = maker.next();
    if (!part) return part.error();
    dump += *part;
  }
  return dump;
}

Result<uint64_t> recover_from_dump(SimSite& site, const std::string& dump) {
  SimCluster& cluster = site.cluster();
  const Result<size_t> leader = wait_for_leader(cluster);
  const Result<void> replaced = leader ? replace_masters(cluster, *leader, dump) : leader.error();
  if (!replaced) return replaced.error();
  for (SimNode* node : {&site.pull_node(), &site.serve_node(), &site.command_node()})
    SimSite::kill(*node);
  for (size_t mount = 0; mount < cluster.mounts(); ++mount) {
    SimSite::kill(cluster.mount_node(mount));
    cluster.start_mount(mount);
  }
  const Result<RestoreStatusReply> status =
      ask_site_leader(site, RestoreStatusRequest{}, [](const RestoreStatusReply& reply) { return reply.finished; });
  if (!status) return status.error();
  const Result<EmptyReply> accepted = ask_site_leader(site, AcceptRestoreRequest{}, [](auto&) { return true; });
  if (!accepted) return accepted.error();
  if (!cluster.wait_for_mount(0)) return Error(ErrorCode::kTimeout, "the mount gets no session");
  return status->lost_chunks;
}

}  // namespace cairn::mirror
