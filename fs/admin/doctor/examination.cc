#include "fs/admin/doctor/examination.h"

#include <algorithm>
#include <fmt/ranges.h>
#include <set>
#include <utility>

#include "common/base/version.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/sync.h"
#include "fs/admin/cluster/status.h"

namespace cairn {

namespace {

constexpr size_t kProbesAtOnce = 32;
// Enough to notice a loss of 5 %. A lost packet costs 0.2 s, so the test ends early when the loss is certain.
constexpr int kPingsMax = 200;
constexpr int kPingsResentMax = 6;
constexpr Duration kPingsTime = 5s;
constexpr Duration kPingLimit = 3s;
constexpr Duration kDiskProbeLimit = 20s;
constexpr size_t kLargePingBytes = 64 * kKiB;  // many packets, but only 0.1 s at 10 Mbit/s
constexpr uint64_t kMasterSilentMs = 3000;

Task<Result<void>> ping(World& world, RpcClient& client, size_t bytes) {
  RpcMessage message;
  if (bytes > 0) message.payload.push_back(Buffer::zeros(bytes));
  const Result<RpcMessage> answer =
      co_await client.call(kPingMethod, std::move(message), {.deadline = world.clock().now() + kPingLimit});
  co_return answer ? Result<void>() : answer.error();
}

// Asks the kernel for retransmissions, because the time of an answer also depends on how busy the server is. With a
// single packet under way, TCP waits at least 0.2 s for its acknowledgement, which even a busy machine's kernel sends.
Task<Result<void>> probe_network(World& world, RpcClient& client, ProbedServer& server) {
  server.round_trip = Duration::max();
  const TimePoint until = world.clock().now() + kPingsTime;
  while (server.pings < kPingsMax && server.pings_resent < kPingsResentMax && world.clock().now() < until) {
    const TimePoint began = world.clock().now();
    const uint64_t resent = client.retransmissions();
    const Result<void> answered = co_await ping(world, client, 0);
    // The first one also connects.
    if (server.pings++ > 0 && client.retransmissions() > resent) ++server.pings_resent;
    if (!answered) {
      const auto stream = co_await world.plain_transport().connect(client.address(), world.clock().now() + kPingLimit);
      if (stream) server.reach = ProbedServer::Reach::kConnection;
      co_return answered;
    }
    server.round_trip = std::min(server.round_trip, world.clock().now() - began);
  }
  const Result<void> large = co_await ping(world, client, kLargePingBytes);
  server.reach = large ? ProbedServer::Reach::kAll : ProbedServer::Reach::kSmall;
  co_return large;
}

// Sends a request whose reply has the server's time, and compares that with this machine's.
template <class Request>
Task<Result<typename Method<Request>::Reply>> probe_clock(World& world, RpcClient& client, ProbedServer& server) {
  const WallTime asked = world.clock().wall();
  auto answer = co_await typed_call(client, Request{}, {.deadline = world.clock().now() + kPingLimit});
  if (!answer) co_return answer.error();
  server.clock_error = Duration(world.clock().wall().ns - asked.ns) / 2;
  server.clock_ahead = Duration(answer->reply.now - asked.ns) - server.clock_error;
  co_return std::move(answer->reply);
}

// Only an administrator may examine a server, but a master reports its time to every certificate.
Task<Result<void>> probe_machine(World& world, RpcClient& client, ProbedServer& server) {
  Result<ExamineReply> quick = co_await probe_clock<ExamineRequest>(world, client, server);
  if (!quick && server.is_master && quick.code() == ErrorCode::kUnauthorized)
    (void)co_await probe_clock<MasterStatusRequest>(world, client, server);
  if (!quick) co_return quick.error();
  server.examined = std::move(*quick);
  auto whole =
      co_await typed_call(client, ExamineRequest{.disks = true}, {.deadline = world.clock().now() + kDiskProbeLimit});
  if (!whole) co_return whole.error();
  server.examined = std::move(whole->reply);
  co_return Result<void>();
}

struct Probing {
  std::vector<ProbedServer>& servers;
  ProgressLine& progress;
  size_t next = 0;
  size_t done = 0;
};

Task<void> probe_next_servers(World& world, Probing& probing) {
  while (probing.next < probing.servers.size()) {
    ProbedServer& server = probing.servers[probing.next++];
    const Result<Address> address = parse_address(server.address);
    Result<void> probed = address ? Result<void>() : address.error();
    if (address) {
      // Without pings of its own, which would hide what kind of message is lost.
      RpcClient client(world, *address,
                       {.hello = {.program = "cairn"}, .connect_timeout = kPingLimit, .keep_alive = {}});
      probed = co_await probe_network(world, client, server);
      if (probed) probed = co_await probe_machine(world, client, server);
      co_await client.stop();
    }
    if (!probed) server.error = probed.error();
    probing.progress.update({.what = "examining servers", .done = ++probing.done, .total = probing.servers.size()});
  }
}

std::vector<ProbedServer> servers_to_probe(const ClusterStatus& status) {
  std::vector<ProbedServer> servers;
  if (status.group.no_access) return servers;
  for (const SeenMaster& master : status.group.masters) {
    const bool heard = master.member && master.member->silent_ms < kMasterSilentMs && status.group.leader;
    servers.push_back({.is_master = true,
                       .address = master.address,
                       .program = master.says ? master.says->program : "",
                       .works = heard || master.says});
  }
  if (!status.leader) return servers;
  for (const ServerStatus& server : status.leader->servers) {
    if (!server.alive) continue;  // the status has a warning
    const std::set<std::string> labels(server.labels.begin(), server.labels.end());
    servers.push_back({.address = short_address(server.address),
                       .domain = server.domain,
                       .labels = fmt::format("{}", fmt::join(labels, ",")),
                       .program = server.program,
                       .works = true});
  }
  return servers;
}

}  // namespace

Task<Examination> examine_cluster(RealWorld& world, std::vector<Address> masters, ShowProgress show) {
  std::vector<StoredCertificate> stored = find_stored_certificates(masters);
  ClusterStatus status = co_await cluster_status(world, std::move(masters), true);
  std::vector<ProbedServer> servers = servers_to_probe(status);
  ProgressLine progress(std::move(show));
  progress.update({.what = "examining servers", .total = servers.size()});
  Probing probing{.servers = servers, .progress = progress};
  TaskGroup tasks(world.executor(), world.clock());
  for (size_t i = 0; i < kProbesAtOnce; ++i)
    tasks.spawn(probe_next_servers(world, probing));
  co_await tasks.stop();
  co_return Examination{.status = std::move(status),
                        .servers = std::move(servers),
                        .stored_certificates = std::move(stored),
                        .now = world.clock().wall(),
                        .program = "cairn " + std::string(version())};
}

}  // namespace cairn
