#include "fs/client/data/server_pool.h"

#include <algorithm>
#include <bit>
#include <deque>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"
#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/backoff.h"

namespace cairn {

namespace {
constexpr Duration kAvoidFor = std::chrono::seconds(2);
// A failure that took at least this long has delayed a program, and makes the server silent. Immediate refusals do not.
constexpr Duration kWaitedInVain = std::chrono::milliseconds(300);
constexpr Duration kProbeDeadline = std::chrono::seconds(2);
constexpr Backoff kProbePauses(100ms, 1s);
// After this time, stop probing a server that does not return.
constexpr Duration kProbesLast = std::chrono::minutes(5);
// How long a silent server is reported to the master. By then the master has noticed the failure itself, or can reach
// the server, perhaps at another address.
constexpr Duration kPlaceElsewhere = std::chrono::seconds(30);
// Time to collect writes: files that are closed one after another are written back at the same moment.
constexpr Duration kGatherWrites = std::chrono::milliseconds(1);
constexpr uint64_t kGatheredBytesMax = kMiB;
constexpr Duration kSaidAgain = std::chrono::seconds(10);
constexpr Duration kWatchPeriod = std::chrono::milliseconds(300);
constexpr Duration kDoubtLasts = std::chrono::seconds(10);
// After this time without an answer, a chain is replaced by direct requests. The time on the link does not count.
constexpr Duration kRowHangs = std::chrono::milliseconds(500);
constexpr Duration kAskWhyAfter = std::chrono::milliseconds(200);  // so that the next look has the answer
constexpr int kRoundTripsToConnect = 4;
constexpr Duration kCatchUpAfterLookup = std::chrono::seconds(2);
constexpr uint64_t kWriteMessageBytesMin = 2 * kSmallTransferBytes;
constexpr uint64_t kWriteMessageBytesMax = kMiB;
constexpr uint64_t kFirstReadsBytes = 2 * kMiB;  // two requests: one alone does not show whether they queue
constexpr uint64_t kMessagesPerWindow = 4;       // one on each link of a chain, and one that waits
constexpr Duration kClosedSentWithin = std::chrono::milliseconds(50);  // more than kCloseBeat
constexpr size_t kSyncItemsMax = 256;  // about 200 bytes each, well below the limit for a message

void log_slow(const ReplicaAddress& replica, const char* delays) {
  log_warning("client.server_slow", "server={} address={} delays={}", replica.server, quoted(replica.address), delays);
}

// Gives each request its acknowledgement, or the error of the whole message.
template <class Pending, class Reply>
void answer_each(std::vector<Pending>& batch, Result<Answer<Reply>> answer, const std::string& address) {
  if (answer && answer->reply.acks.size() != batch.size())
    answer = Error(ErrorCode::kBadMessage, address + ": acknowledged a wrong number of chunks");
  for (size_t i = 0; i < batch.size(); ++i) {
    if (answer) {
      batch[i].promise.set(std::move(answer->reply.acks[i]));
    } else {
      batch[i].promise.set(answer.error());
    }
  }
}
}  // namespace

struct ServerPool::PendingWrite {
  ChunkWriteRequest request;
  Payload data;
  Promise<ReplicaAck> promise;
};

struct ServerPool::Server {
  struct PendingSync {
    ChunkSyncRequest::Item item;
    Promise<ReplicaAck> promise;
  };
  ReplicaAddress replica;
  std::unique_ptr<RpcClient> client;
  TimePoint avoid_until{};
  TimePoint failed_at{};
  Duration last_read_took{};
  bool silent = false;
  bool probing = false;  // probe() is running
  std::vector<PendingSync> syncs;
  bool syncing = false;
  std::deque<PendingWrite> writes;
  bool writing = false;
};

ServerPool::ServerPool(World& world, Hello hello, uint32_t lanes)
    : world_(world),
      options_{.hello = std::move(hello), .lanes = lanes},
      busy_(world, options_.hello),
      writes_(world),
      reads_(world, kFirstReadsBytes),
      tasks_(world.executor(), world.clock()) {}

ServerPool::~ServerPool() = default;

ServerPool::Server& ServerPool::server(const std::string& address) {
  std::unique_ptr<Server>& found = servers_[address];
  if (!found) {
    found = std::make_unique<Server>();
    found->replica.address = address;
    Result<Address> parsed = parse_address(address);
    if (!parsed)
      log_error("client.bad_address", "address={} error={}", quoted(address), quoted(parsed.error().message()));
    found->client = std::make_unique<RpcClient>(world_, parsed ? *parsed : Address{}, options_);
  }
  return *found;
}

RpcClient& ServerPool::client(const std::string& address) {
  return *server(address).client;
}

bool ServerPool::is_busy(const std::string& address) {
  ask_why_late(address);
  return busy_.is_busy(address);
}

// A single read may hang on a disk that otherwise works. It then takes much longer than the others.
bool ServerPool::is_worth_waiting_for(const std::string& address, TimePoint asked) {
  ask_why_late(address);
  const Duration patience = std::max<Duration>(kChunkReadDeadline, 2 * server(address).last_read_took);
  return busy_.is_worth_waiting_for(address) && world_.clock().now() < asked + patience;
}

bool ServerPool::waits_for_busy_server() const {
  const auto is_busy = [this](const std::string& address) { return busy_.is_busy(address); };
  return std::ranges::any_of(slow_.owing_since(world_.clock().now()), is_busy) ||
         std::ranges::any_of(rows_, [this](const Row& row) { return !row.done->is_set() && is_only_busy(row); });
}

void ServerPool::ask_why_late(const std::string& address) {
  const Duration link_delay = own_delay() + kRoundTripsToConnect * client(address).round_trip();
  busy_.ask(address, link_delay);
  for (const Server* other : answered_last_) {
    if (other != nullptr && other->replica.address != address) return busy_.ask(other->replica.address, link_delay);
  }
}

void ServerPool::open_lanes(const std::vector<ReplicaAddress>& replicas) {
  for (const ReplicaAddress& replica : replicas) {
    if (!avoid(replica.address)) client(replica.address).open_lanes();
  }
}

Duration ServerPool::latency(const std::string& address) {
  const Duration own = client(address).round_trip();
  if (own > Duration::zero() && (latency_ == Duration::zero() || own < latency_)) latency_ = own;
  return latency_;
}

uint64_t ServerPool::message_bytes() const {
  if (trial_.running(world_.clock().now())) return kWriteMessageBytesMin;
  const uint64_t share = std::bit_floor(writes_.limit_bytes() / kMessagesPerWindow);
  return std::clamp(share, kWriteMessageBytesMin, kWriteMessageBytesMax);
}

bool ServerPool::reserve_for_closed(uint64_t bytes) {
  const TimePoint now = world_.clock().now();
  if (now >= closed_since_ + kClosedSentWithin) {
    closed_since_ = now;
    closed_bytes_ = 0;
  }
  if (writes_.crowded() || closed_bytes_ + bytes > writes_.limit_bytes()) return false;
  closed_bytes_ += bytes;
  return true;
}

Future<ReplicaAck> ServerPool::sync(const ReplicaAddress& replica, ChunkSyncRequest::Item item) {
  Server& target = server(replica.address);
  target.replica.server = replica.server;
  Promise<ReplicaAck> promise(world_.executor());
  Future<ReplicaAck> future = promise.future();
  target.syncs.push_back({std::move(item), std::move(promise)});
  if (!std::exchange(target.syncing, true)) tasks_.spawn(run_syncs(target));
  return future;
}

// Sends one request at a time to each server. Items that arrive meanwhile go into the next one.
Task<void> ServerPool::run_syncs(Server& server) {
  while (!server.syncs.empty()) {
    const size_t count = std::min(server.syncs.size(), kSyncItemsMax);
    const auto end = server.syncs.begin() + static_cast<ptrdiff_t>(count);
    std::vector<Server::PendingSync> batch(std::make_move_iterator(server.syncs.begin()), std::make_move_iterator(end));
    server.syncs.erase(server.syncs.begin(), end);

    ChunkSyncRequest request;
    request.items.reserve(count);
    for (Server::PendingSync& pending : batch)
      request.items.push_back(std::move(pending.item));
    TimePoint asked = asks(server.replica);
    auto overtime = while_busy(server.replica.address);
    RpcClient::CallOptions options{.deadline = asked + kChunkSyncDeadline, .overtime = &overtime};
    Result<Answer<ChunkSyncReply>> answer = silence(server.replica.address);
    if (!server.silent) answer = co_await typed_call(*server.client, std::move(request), options);
    note_answer(server.replica, asked, answer.has_value());
    answer_each(batch, std::move(answer), server.replica.address);
  }
  server.syncing = false;
}

Future<ReplicaAck> ServerPool::write(const ReplicaAddress& replica, ChunkWriteRequest request, Payload data) {
  Server& target = server(replica.address);
  target.replica.server = replica.server;
  Promise<ReplicaAck> promise(world_.executor());
  Future<ReplicaAck> future = promise.future();
  request.sync = true;
  target.writes.push_back({.request = std::move(request), .data = std::move(data), .promise = std::move(promise)});
  if (!std::exchange(target.writing, true)) tasks_.spawn(run_writes(target));
  return future;
}

Task<void> ServerPool::run_writes(Server& server) {
  (void)co_await tasks_.sleep_for(kGatherWrites);
  while (!server.writes.empty()) {
    std::vector<PendingWrite> batch;
    WriteFilesRequest request;
    Payload data;
    uint64_t bytes = 0;
    while (!server.writes.empty() && batch.size() < kWrittenFilesMax) {
      PendingWrite& next = server.writes.front();
      bytes += next.request.length;
      if (!batch.empty() && bytes > kGatheredBytesMax) break;
      request.writes.push_back(next.request);
      data.insert(data.end(), next.data.begin(), next.data.end());
      batch.push_back(std::move(next));
      server.writes.pop_front();
    }
    TimePoint asked = asks(server.replica);
    auto overtime = while_busy(server.replica.address);
    RpcClient::CallOptions options{.deadline = asked + kChunkSyncDeadline, .overtime = &overtime};
    Result<Answer<WriteFilesReply>> answer = silence(server.replica.address);
    if (!server.silent) answer = co_await typed_call(*server.client, std::move(request), options, std::move(data));
    note_answer(server.replica, asked, answer.has_value());
    answer_each(batch, std::move(answer), server.replica.address);
  }
  server.writing = false;
}

void ServerPool::note_answer(const ReplicaAddress& replica, TimePoint asked, bool well, bool alone) {
  const TimePoint now = world_.clock().now();
  // The time of a lookup tells nothing about the server.
  slow_.answered(replica.address, asked, now, well && asked >= client(replica.address).looked_up_at(), alone);
  if (!alone && well) {
    if (slow_.in_doubt(now)) trial_.begin(now);
    std::erase_if(rows_, [](const Row& row) { return row.done->is_set(); });
    for (Row& row : rows_) {
      if (row.asked >= asked) row.moved = now;
    }
  }
  if (well) return note_success(replica);
  note_failure(replica, asked);
}

TimePoint ServerPool::asks(const ReplicaAddress& replica) {
  const TimePoint now = world_.clock().now();
  server(replica.address).replica.server = replica.server;
  slow_.asked(replica.address, now, own_delay());
  begin_to_watch();
  return now;
}

TimePoint ServerPool::asks_row(const ReplicaAddress& first, const std::vector<ReplicaAddress>& behind,
                               std::shared_ptr<Promise<ChunkWriteReply>> done) {
  const TimePoint now = world_.clock().now();
  Server& head = server(first.address);
  head.replica.server = first.server;
  Row& row = rows_.emplace_back(Row{.servers = {&head}, .asked = now, .moved = now, .done = std::move(done)});
  for (const ReplicaAddress& replica : behind)
    row.servers.push_back(&server(replica.address));
  begin_to_watch();
  return now;
}

bool ServerPool::is_only_busy(const Row& row) const {
  bool busy = false;
  for (const Server* member : row.servers) {
    const Diagnosis diagnosis = busy_.diagnosis(member->replica.address).value_or(Diagnosis::kSlow);
    if (diagnosis == Diagnosis::kSlow) return false;
    busy = busy || diagnosis == Diagnosis::kBusy;
  }
  return busy;
}

// Later messages to the same server are given up too, so that the writes of a chunk are sent again in order.
void ServerPool::give_up_rows(TimePoint now) {
  std::erase_if(rows_, [](const Row& row) { return row.done->is_set(); });
  const uint64_t in_flight = writes_.in_flight_bytes() + reads_.in_flight_bytes();
  const Duration patience = kRowHangs + time_on_slowest_link(std::min(in_flight, kWriteMessageBytesMax));
  std::set<const Server*> hanging;
  for (Row& row : rows_) {
    if (now >= row.moved + kAskWhyAfter) {
      for (const Server* member : row.servers)
        ask_why_late(member->replica.address);
    }
    if (now >= row.moved + patience && !is_only_busy(row)) hanging.insert(row.servers.front());
    if (!hanging.contains(row.servers.front())) continue;
    doubt_until_ = now + kDoubtLasts;
    row.done->set(ChunkWriteReply());
  }
}

void ServerPool::begin_to_watch() {
  if (watching_ || tasks_.stop_requested()) return;
  watching_ = true;
  tasks_.spawn(watch());
}

Task<void> ServerPool::watch() {
  while (slow_.waits() || !rows_.empty()) {
    Result<void> slept = co_await tasks_.sleep_for(kWatchPeriod);
    if (!slept) break;
    const TimePoint now = world_.clock().now();
    give_up_rows(now);
    for (const std::string& address : slow_.owing_since(now - kAskWhyAfter))
      ask_why_late(address);
    const std::vector<std::string> laggards = slow_.laggards(now);
    if (laggards.empty() && slow_.in_doubt(now)) trial_.begin(now);
    for (const std::string& address : laggards)
      tasks_.spawn(drop_laggard(address));
  }
  watching_ = false;
}

// Disconnects a server that delays all others, unless it is only busy. Its requests then fail, and chunks continue
// without its replicas, as after any failure. A server whose name has just been looked up may not have received them
// yet.
Task<void> ServerPool::drop_laggard(std::string address) {
  Server& laggard = server(address);
  if (laggard.client->looked_up_at() > world_.clock().now() - kCatchUpAfterLookup) co_return;
  ask_why_late(address);
  co_await busy_.wait_for_answer(address);
  if (busy_.is_busy(address)) {
    slow_.excuse(address);
    co_return;
  }
  if (!slow(address)) log_slow(laggard.replica, "writes");
  slow_.mark(address, world_.clock().now());
  laggard.client->drop("it responds much more slowly than the others");
}

bool ServerPool::wants_trial(uint64_t bytes) const {
  return bytes > kSmallTransferBytes && bytes < 2 * kWriteMessageBytesMin && trial_.running(world_.clock().now());
}

void ServerPool::note_trial(const ChainTrial::Times& times) {
  if (const std::optional<std::string> laggard = trial_.answered(times)) tasks_.spawn(drop_laggard(*laggard));
}

bool ServerPool::in_doubt() const {
  return world_.clock().now() < doubt_until_;
}

void ServerPool::note_read(const std::string& address, TimePoint asked, uint64_t bytes) {
  Server& answered = server(address);
  answered.last_read_took = world_.clock().now() - asked;
  if (asked >= answered.client->looked_up_at()) slow_.read(address, answered.last_read_took, bytes);
}

void ServerPool::note_late_read(const ReplicaAddress& replica) {
  const TimePoint now = world_.clock().now();
  if (!slow_.slow_for_reads(replica.address, now)) log_slow(replica, "reads");
  slow_.mark_for_reads(replica.address, now);
}

bool ServerPool::slow(const std::string& address) const {
  return slow_.slow(address, world_.clock().now());
}

void ServerPool::note_failure(const ReplicaAddress& replica, TimePoint asked) {
  TimePoint now = world_.clock().now();
  Server& failed = server(replica.address);
  failed.replica.server = replica.server;
  failed.avoid_until = now + kAvoidFor;
  if (now - asked < kWaitedInVain || busy_.is_busy(replica.address)) return;
  failed.failed_at = now;
  if (failed.silent || tasks_.stop_requested()) return;
  failed.silent = true;
  log_warning("client.server_silent", "server={} address={}", replica.server, quoted(replica.address));
  if (!std::exchange(failed.probing, true)) tasks_.spawn(probe(failed));
}

void ServerPool::note_success(const ReplicaAddress& replica) {
  Server& answered = server(replica.address);
  answered.avoid_until = TimePoint{};
  answered.silent = false;
  if (answered_last_[0] != &answered) answered_last_ = {&answered, answered_last_[0]};
}

// Pings a silent server until it answers.
Task<void> ServerPool::probe(Server& server) {
  TimePoint until = world_.clock().now() + kProbesLast;
  Backoff pauses = kProbePauses;
  bool was_gone = false;
  while (server.silent && world_.clock().now() < until) {
    RpcClient::CallOptions options{.deadline = world_.clock().now() + kProbeDeadline};
    Result<RpcMessage> answer = co_await server.client->call(kPingMethod, RpcMessage(), options);
    if (answer) {
      log_info("client.server_answers", "server={} address={}", server.replica.server, quoted(server.replica.address));
      server.avoid_until = TimePoint{};
      if (was_gone) slow_.forget(server.replica.address);
      break;
    }
    was_gone = true;
    Result<void> slept = co_await tasks_.sleep_for(pauses.next());
    if (!slept) break;
  }
  server.silent = false;
  server.probing = false;
}

bool ServerPool::avoid(const std::string& address) const {
  const TimePoint now = world_.clock().now();
  auto found = servers_.find(address);
  const bool failed = found != servers_.end() && (found->second->silent || found->second->avoid_until > now);
  return failed || slow_.slow_for_reads(address, now);
}

bool ServerPool::is_news(ServerId server) {
  const TimePoint now = world_.clock().now();
  auto [said, is_first] = said_.try_emplace(server, now);
  const bool again = !is_first && now < said->second + kSaidAgain;
  if (!again) said->second = now;
  return !again;
}

bool ServerPool::silent(const std::string& address) const {
  auto found = servers_.find(address);
  return found != servers_.end() && found->second->silent;
}

Error ServerPool::silence(const std::string& address) {
  return Error(ErrorCode::kUnavailable, address + " has not responded since the last request");
}

std::vector<ServerId> ServerPool::silent_servers() const {
  std::vector<ServerId> silent;
  for (const auto& [address, server] : servers_) {
    const bool gone = server->silent && server->failed_at + kPlaceElsewhere > world_.clock().now();
    if (gone || slow(address)) silent.push_back(server->replica.server);
  }
  return silent;
}

std::set<std::string> ServerPool::in_trouble() const {
  std::set<std::string> addresses;
  for (const auto& [address, server] : servers_) {
    if (server->silent || slow(address)) addresses.insert(address);
  }
  return addresses;
}

Task<void> ServerPool::stop() {
  for (auto& [address, server] : servers_)
    co_await server->client->stop();
  co_await busy_.stop();
  co_await tasks_.stop();
}

}  // namespace cairn
