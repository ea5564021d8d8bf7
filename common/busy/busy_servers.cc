#include "common/busy/busy_servers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/rpc/rpc_typed.h"

namespace cairn {

namespace {
constexpr Duration kAskedAgain = std::chrono::milliseconds(200);
// A later answer shows that the process or its link is slow.
constexpr Duration kQuickAnswer = std::chrono::milliseconds(100);
constexpr Duration kLinkDelayMax = std::chrono::seconds(1);
constexpr Duration kAnswerCounts = std::chrono::seconds(1);
constexpr uint64_t kFlashSilentUs = 80'000;
constexpr uint64_t kHardDiskSilentUs = 400'000;  // longer than the flush of a round
}  // namespace

struct BusyServers::Server {
  std::unique_ptr<RpcClient> client;
  bool asking = false;
  bool answered = false;  // the last question
  TimePoint ended_at{};   // likewise
  DiskWork work;
  TimePoint work_counts_until{};
};

BusyServers::BusyServers(World& world, Hello hello)
    : world_(world),
      options_{.hello = std::move(hello), .lanes = 1},
      answered_(world.executor()),
      tasks_(world.executor(), world.clock()) {}

BusyServers::~BusyServers() = default;

void BusyServers::ask(const std::string& address, Duration link_delay) {
  if (tasks_.stop_requested()) return;
  std::unique_ptr<Server>& server = servers_[address];
  if (!server) {
    server = std::make_unique<Server>();
    server->client = std::make_unique<RpcClient>(world_, parse_address(address).value_or(Address()), options_);
  } else if (server->asking || world_.clock().now() < server->ended_at + kAskedAgain) {
    return;
  }
  tasks_.spawn(ask_now(*server, std::min(link_delay, kLinkDelayMax)));
}

Task<void> BusyServers::ask_now(Server& server, Duration link_delay) {
  server.asking = true;
  // A lane closes when it is no longer used.
  const RpcClient::CallOptions options{.deadline = world_.clock().now() + kQuickAnswer + link_delay, .lane = 0};
  const auto answer = co_await typed_call(*server.client, DiskWorkRequest(), options);
  server.asking = false;
  server.answered = answer.has_value();
  server.ended_at = world_.clock().now();
  if (answer) {
    server.work = answer->reply.work;
    server.work_counts_until = server.ended_at + kAnswerCounts;
  }
  answered_.notify_all();
}

Task<void> BusyServers::wait_for_answer(std::string address) {
  const auto found = servers_.find(address);
  if (found == servers_.end()) co_return;
  const Server& server = *found->second;
  while (server.asking && world_.clock().now() >= server.ended_at + kAnswerCounts)
    co_await answered_.wait();
}

std::optional<Diagnosis> BusyServers::diagnosis(const std::string& address) const {
  const TimePoint now = world_.clock().now();
  const auto found = servers_.find(address);
  if (found == servers_.end() || now >= found->second->work_counts_until) return std::nullopt;
  std::vector<DiskWork> recent;
  for (const auto& [name, server] : servers_) {
    if (now < server->work_counts_until) recent.push_back(server->work);
  }
  return diagnose(found->second->work, recent);
}

bool BusyServers::is_worth_waiting_for(const std::string& address) const {
  if (!is_busy(address) || !servers_.at(address)->answered) return false;
  const DiskWork& work = servers_.at(address)->work;
  if (work.hard_disk) return work.silent_us < kHardDiskSilentUs;
  const auto is_idle = [now = world_.clock().now()](const auto& other) {
    return now < other.second->work_counts_until && !other.second->work.busy;
  };
  return work.silent_us < kFlashSilentUs && std::ranges::none_of(servers_, is_idle);
}

Task<void> BusyServers::stop() {
  tasks_.ask_to_stop();
  for (const auto& [address, server] : servers_)
    co_await server->client->stop();
  co_await tasks_.stop();
}

}  // namespace cairn
