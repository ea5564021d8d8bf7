#include "tests/sim/faults/healing.h"

#include <algorithm>
#include <fmt/core.h>

#include "common/rpc/rpc_typed.h"
#include "master/service/warning_metrics.h"
#include "tests/sim/keep_result.h"

namespace cairn {

namespace {

constexpr Duration kStatusWait = 5s;

template <class Request>
using AnswerTo = Result<typename Method<Request>::Reply>;

template <class Request>
Task<AnswerTo<Request>> call_master(World& world, Address master, Request request) {
  RpcClient client(world, master, {});
  auto answer = co_await typed_call(client, request, {.deadline = world.clock().now() + kStatusWait});
  co_await client.stop();
  if (!answer) co_return answer.error();
  co_return std::move(answer->reply);
}

template <class Request>
AnswerTo<Request> ask_master(SimCluster& cluster, size_t master, Request request) {
  MasterServer* server = cluster.master_server(master);
  if (server == nullptr || !server->open()) return Error(ErrorCode::kUnavailable, "it does not run");
  SimNode& node = cluster.master(master);
  const auto answer = std::make_shared<std::optional<AnswerTo<Request>>>();
  node.spawn(keep_result(call_master(node, server->address(), request), answer));
  cluster.simulator().run_until([&] { return answer->has_value(); }, 2 * kStatusWait);
  return answer->value_or(Error(ErrorCode::kTimeout));
}

std::string ask_for_unhealed(SimCluster& cluster) {
  const std::optional<size_t> leader = cluster.leading_master();
  if (!leader) return "no master leads";
  const Result<StatusReply> status = ask_master(cluster, *leader, StatusRequest{.sessions_max = 1});
  if (!status) return "the status fails: " + status.error().message();
  return find_unhealed(cluster, *status, cluster.servers(), {});
}

}  // namespace

std::string find_unhealed(SimCluster& cluster, const StatusReply& status, size_t directories,
                          const std::set<WarningCode>& explained) {
  std::vector<Warning> warnings = status.coded_warnings;
  for (const size_t master : cluster.wanted_masters()) {
    const Result<MasterStatusReply> own = ask_master(cluster, master, MasterStatusRequest{});
    if (!own) return cluster.master(master).name() + ": " + own.error().message();
    for (const WarningCode code : group_warning_codes(*own, /*removed=*/false))
      warnings.push_back(make_warning(code, "from " + cluster.master(master).name()));
  }
  for (const Warning& warning : warnings) {
    if (std::ranges::none_of(explained, [&](WarningCode code) { return has_code(warning, code); }))
      return fmt::format("the warning {} remains: {}", warning.code, warning.text);
  }
  size_t used = 0;
  for (const ServerStatus& server : status.servers)
    used += server.alive ? server.space.stores : 0;
  if (used != directories) return fmt::format("{} of {} data directories are in use", used, directories);
  // A leader that has not looked at the chunks yet has no warnings either.
  const Survival survival = status.survival.value_or(Survival());
  return survival.known ? "" : "the status is not known: " + survival.unknown_because;
}

void expect_healing(Outages& outages) {
  const TimePoint limit = outages.now() + kHealsWithin;
  for (bool runs = true; runs; runs = outages.run().run_for(2s)) {
    const std::string unhealed = ask_for_unhealed(outages.cluster());
    outages.run().tell("healing: " + (unhealed.empty() ? "done" : unhealed));
    if (unhealed.empty()) return;
    if (outages.now() > limit) outages.run().fail("the cluster does not heal: " + unhealed);
  }
}

}  // namespace cairn
