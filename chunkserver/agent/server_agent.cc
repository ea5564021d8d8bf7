#include "chunkserver/agent/server_agent.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/log.h"
#include "common/proto/release_level.h"
#include "common/rpc/leader_hint.h"
#include "common/rpc/retry.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

namespace {
constexpr Duration kFactsPeriod = std::chrono::minutes(10);
constexpr Duration kFirstFactsPeriod = std::chrono::minutes(1);  // the first SMART reports may be late
}  // namespace

ServerAgent::ServerAgent(World& world, ServerAgentOptions options, ServerState state, ChunkStore& store,
                         ChunkAccess& access, Events events)
    : world_(world),
      options_(std::move(options)),
      kept_(state),
      store_(store),
      access_(access),
      events_(std::move(events)),
      proof_(store, state.incarnation),
      keeper_(world, options_.folders),
      learning_(world.executor()),
      kick_(world.executor()),
      tasks_(world.executor(), world.clock()) {
  rpc_.hello.program = options_.program;
  rpc_.hello.cluster = access_.cluster();
  rpc_.reconnect_pause_max = kRegisterPauseNoLeader;
}

void ServerAgent::start() {
  kept_at_ = world_.clock().now();
  heard_at_ = kept_at_;
  tasks_.on_stop([this] { kick_.notify_all(); });
  for (const Address& address : options_.masters)
    (void)master_at(address);
  if (options_.disk_facts) {
    facts_pool_ = world_.make_pool("disk-facts", 1);
    tasks_.spawn(learn_facts());
  }
}

ServerAgent::Master& ServerAgent::master_at(const Address& address) {
  auto known = std::ranges::find_if(masters_, [&](const auto& master) { return master->client.address() == address; });
  if (known != masters_.end()) return **known;
  masters_.push_back(std::make_unique<Master>(world_, address, rpc_));
  Master& master = *masters_.back();
  master.client.on_disconnect([this, &master] { disconnected(master); });
  tasks_.spawn(serve(master));
  return master;
}

Task<void> ServerAgent::learn_facts() {
  for (Duration period = kFirstFactsPeriod; !tasks_.stop_requested(); period = kFactsPeriod) {
    for (const std::string& folder : options_.folders) {
      Result<DiskFacts> facts =
          co_await facts_pool_->run([ask = options_.disk_facts, folder]() -> Result<DiskFacts> { return ask(folder); });
      if (facts) facts_[folder] = std::move(*facts);
    }
    Result<void> slept = co_await tasks_.sleep_for(period);
    if (!slept) co_return;
  }
}

Task<void> ServerAgent::stop() {
  for (size_t i = 0; i < masters_.size(); ++i)
    co_await masters_[i]->client.stop();
  co_await tasks_.stop();
  if (access_.heard() != kept_.masters) {
    Result<void> kept = co_await keep(access_.heard());
    if (!kept) log_warning("agent.state_not_kept", "error={}", quoted(kept.error().message()));
  }
  co_await keeper_.stop();
}

void ServerAgent::report_bad(ChunkId chunk) {
  const bool fits = bad_.size() < kBadChunksMax;
  if (fits) bad_.insert(chunk);
  proof_.found_bad(fits);
  report_now();
}

void ServerAgent::report_now() {
  for (auto& master : masters_)
    master->next_heartbeat = TimePoint{};
  kick_.notify_all();
}

Result<void> ServerAgent::check_caught_up() const {
  const TimePoint now = world_.clock().now();
  if (now < caught_up_until_) return {};
  if (now > heard_at_ + kCaughtUpFor) return Error(ErrorCode::kUnavailable, "no leading master answers");
  return Error(ErrorCode::kUnavailable, "the leader is checking this server's chunks, or restoring missing copies");
}

size_t ServerAgent::reported_to() const {
  return static_cast<size_t>(std::ranges::count_if(masters_, [](const auto& master) { return master->known; }));
}

bool ServerAgent::has_reported_losses() {
  const uint64_t losses = proof_.losses();
  const auto knows = [losses](const auto& master) { return master->known && master->losses == losses; };
  return bad_.empty() && std::ranges::any_of(masters_, knows);
}

SpaceReport ServerAgent::space() {
  StoreSpace space = store_.space();
  SpaceReport report;
  // Report a share only, because the masters add up the space of all servers. Writers are limited by the disk's actual
  // free space, which is not divided.
  report.total_bytes = space.total_bytes / options_.disk_shared_by;
  report.free_bytes = space.free_bytes / options_.disk_shared_by;
  report.freeing_bytes = space.freeing_bytes / options_.disk_shared_by;
  report.saved_bytes = space.saved_bytes;
  report.shared_by = static_cast<uint32_t>(options_.disk_shared_by);
  report.parts_apart = space.parts_apart;
  report.chunks = space.chunks;
  report.stores = space.stores;
  report.stores_failed = space.stores_failed;
  if (space.stores_failed > 0) report.failures = store_.failures();
  report.disks = store_.disk_reports();
  const uint64_t now_ms = to_microseconds(world_.clock().now().time_since_epoch()) / 1000;
  for (DiskReport& disk : report.disks) {
    if (disk.load) disk.load = rates_[disk.folder].update(*disk.load, now_ms);
    auto known = facts_.find(disk.folder);
    if (known == facts_.end()) continue;
    disk.description = known->second.device;
    disk.smart = known->second.smart;
  }
  return report;
}

RpcClient::CallOptions ServerAgent::call_options() const {
  return {.deadline = world_.clock().now() + kMasterCallDeadline};
}

// For a master that belongs to another cluster. Retrying does not help if the configuration or the disk is wrong. But
// the address of a former master may now belong to another cluster, which is harmless.
bool ServerAgent::is_in_wrong_cluster() const {
  if (ever_accepted_) return false;
  const std::optional<CertificateTerm> own = world_.transport().certificate();
  if (!own || (access_.cluster() && access_.cluster() != own->identity.cluster)) return true;
  return std::ranges::all_of(masters_, [](const auto& one) { return one->last_error == ErrorCode::kWrongCluster; });
}

void ServerAgent::note_failure(Master& master, const Error& error) {
  if (tasks_.stop_requested() || error.code == ErrorCode::kCancelled) return;
  // Not leading is normal.
  if (error.code != master.last_error && error.code != ErrorCode::kNotLeader) {
    log_warning("agent.master_failed", "master={} error={}", to_string(master.client.address()),
                quoted(error.message()));
  }
  master.last_error = error.code;
  const bool wrong_cluster = error.code == ErrorCode::kWrongCluster && is_in_wrong_cluster();
  // kExists: the disk was moved here, and its server is still running elsewhere.
  if ((wrong_cluster || error.code == ErrorCode::kExists) && events_.cannot_serve) events_.cannot_serve(error);
}

void ServerAgent::heard_leader(Master& master) {
  heard_at_ = world_.clock().now();
  heard_until_ = heard_at_ + master.heartbeat + kHeartbeatGrace;
}

void ServerAgent::disconnected(Master& master) {
  if (!master.known || tasks_.stop_requested()) return;
  heard_until_ = TimePoint{};
  master.next_heartbeat = TimePoint{};
  kick_.notify_all();
}

Task<bool> ServerAgent::pause() {
  TimePoint end = world_.clock().now() + kRegisterPause;
  do {
    bool long_gone = world_.clock().now() > heard_at_ + kLongNoLeader;
    Duration step = long_gone ? kRegisterPauseLongNoLeader : kRegisterPauseNoLeader;
    step = step * 3 / 4 + Duration(world_.random().below(static_cast<uint64_t>(step.count()) / 4));
    Result<void> slept = co_await tasks_.sleep_for(step);
    if (!slept) co_return false;
  } while (world_.clock().now() < std::min(heard_until_, end));
  co_return true;
}

Task<void> ServerAgent::serve(Master& master) {
  while (!tasks_.stop_requested()) {
    Result<void> served = co_await register_with(master);
    if (served) served = co_await beat(master);
    master.known = false;
    if (served) continue;  // the master needs a new registration
    note_failure(master, served.error());
    if (served.code() == ErrorCode::kNotLeader && masters_.size() < kMastersKnownMax) {
      std::optional<LeaderHint> hint = leader_hint(served.error());
      if (hint) (void)master_at(hint->address);
    }
    bool goes_on = co_await pause();
    if (!goes_on) co_return;
  }
}

// Learns the addresses of the group's other masters.
Task<void> ServerAgent::learn_masters(Master& master) {
  master.next_learning = world_.clock().now() + kLearnMastersEvery;
  auto answer = co_await typed_call(master.client, MasterStatusRequest{}, call_options());
  if (!answer || tasks_.stop_requested()) co_return;
  std::vector<Address> members;
  for (const MasterMember& member : answer->reply.members) {
    Result<Address> address = parse_address(member.address);
    if (!address) continue;
    if (masters_.size() < kMastersKnownMax) (void)master_at(*address);
    members.push_back(std::move(*address));
  }
  // Without TLS, a disk that moves to another cluster would lead its new server to the masters of the old one.
  if (answer->reply.leading && world_.transport().certificate()) keeper_.save_masters(std::move(members));
}

Task<Result<void>> ServerAgent::register_with(Master& master) {
  RegisterServerRequest request;
  request.server = store_.identity().server;
  request.cluster = access_.cluster();
  request.address = options_.address;
  request.domain = options_.domain;
  request.program = options_.program;
  request.incarnation = kept_.incarnation;
  request.host = world_.host_name();
  request.boot_id = world_.machine_id();
  request.labels = options_.labels;
  request.formerly = store_.identity().formerly;
  request.space = space();
  const bool parts_were_apart = request.space.parts_apart;
  request.proof = proof_.value();
  request.builds_parts = true;  // for 0.7.0
  request.level = kReleaseLevel;
  master.losses = proof_.losses();
  auto answer = co_await typed_call(master.client, std::move(request), call_options());
  if (!answer) co_return answer.error();
  RegisterServerReply& reply = answer->reply;
  Result<void> joined = co_await join(reply.cluster);
  if (!joined) co_return joined;
  access_.raise_write_fence(reply.write_fence_ms);
  Result<void> learned = co_await learn(reply.term, reply.log_time_ms, std::move(reply.keys));
  // The disk has refused the term. The short pause of the search for a leader would flood both logs.
  if (!learned && learned.code() != ErrorCode::kNotLeader) (void)co_await tasks_.sleep_for(kRegisterPause);
  if (!learned) co_return learned;
  learn_revoked(reply.revocations, std::move(reply.revoked));
  Duration interval = reply.heartbeat_ms == 0 ? kHeartbeatDefault : std::chrono::milliseconds(reply.heartbeat_ms);
  master.heartbeat = std::clamp(interval, kHeartbeatMin, kHeartbeatMax);
  const bool outdated = !bad_.empty() || (parts_were_apart && !store_.space().parts_apart);
  master.next_heartbeat = world_.clock().now() + (outdated ? Duration::zero() : master.heartbeat);
  heard_leader(master);
  log_info("agent.registered", "master={} cluster={} term={} incarnation={}", to_string(master.client.address()),
           reply.cluster, reply.term, kept_.incarnation);
  proof_.heard(reply.proof, master.losses);
  // Otherwise the leader's listing does it.
  if (reply.proof != 0 && store_.disks().size() > 1 && !std::exchange(places_known_, true)) tasks_.spawn(find_places());
  master.known = true;
  master.last_error = ErrorCode{};
  co_return Result<void>();
}

Task<Result<void>> ServerAgent::join(ClusterId cluster) {
  if (access_.cluster() == cluster && cluster) co_return Result<void>();
  if (!cluster) co_return Error(ErrorCode::kBadMessage, "the master did not report its cluster");
  if (access_.cluster()) {
    co_return Error(ErrorCode::kWrongCluster, "the data directory " + options_.folders.front() +
                                                  " belongs to cluster " + to_string(access_.cluster()) +
                                                  ", but the master belongs to cluster " + to_string(cluster));
  }
  auto permit = co_await learning_.lock();
  if (access_.cluster()) co_return access_.cluster() == cluster ? Result<void>() : Error(ErrorCode::kWrongCluster);
  Result<void> joined = co_await store_.join_cluster(cluster);
  if (!joined) co_return joined;
  access_.set_cluster(cluster);
  rpc_.hello.cluster = cluster;
  for (auto& master : masters_)
    master->client.set_cluster(cluster);
  if (events_.joined) events_.joined(cluster);
  log_info("agent.joined_cluster", "cluster={} server={}", cluster, store_.identity().server);
  co_return Result<void>();
}

Task<Result<void>> ServerAgent::learn(uint64_t term, uint64_t log_time_ms, std::vector<CapabilityKey> keys) {
  auto permit = co_await learning_.lock();
  Result<void> current = access_.check_term(term);
  if (!current) co_return current;
  proof_.heard_time(log_time_ms, world_.clock().now());
  MastersState next{std::max(term, kept_.masters.term), std::max(log_time_ms, access_.heard().log_time_ms)};
  bool old = world_.clock().now() - kept_at_ >= kKeepLogTimeEvery;
  // Save the term before obeying it, so that older masters are refused even after a restart.
  if (next.term != kept_.masters.term || (old && next != kept_.masters)) {
    Result<void> kept = co_await keep(next);
    if (!kept) co_return kept;
  }
  std::map<uint32_t, std::string> by_id;
  for (CapabilityKey& key : keys)
    by_id.emplace(key.id, std::move(key.key));
  access_.learn(term, log_time_ms, std::move(by_id));
  co_return Result<void>();
}

void ServerAgent::learn_revoked(uint64_t revocations, std::vector<RevokedName> revoked) {
  if (revocations == revocations_) return;  // not '<': after a recovery it may be lower
  revocations_ = revocations;
  if (events_.revoked) events_.revoked(std::move(revoked));
}

Task<Result<void>> ServerAgent::keep_term(uint64_t term) {
  auto permit = co_await learning_.lock();
  if (term <= kept_.masters.term) co_return Result<void>();
  Result<void> kept = co_await keep({term, access_.heard().log_time_ms});
  co_return kept;
}

Task<Result<void>> ServerAgent::keep(MastersState masters) {
  ServerState state{kept_.incarnation, masters};
  Result<void> saved = co_await keeper_.save(state);
  if (!saved) co_return saved;
  kept_ = state;
  kept_at_ = world_.clock().now();
  co_return Result<void>();
}

Task<void> ServerAgent::find_places() {
  for (ChunkId after; !tasks_.stop_requested();) {
    const Result<ChunkPage> page = co_await store_.list(after, kListPageChunks);
    if (!page || page->last || page->chunks.empty()) co_return;
    after = page->chunks.back().chunk;
  }
}

Task<Result<void>> ServerAgent::beat(Master& master) {
  while (!tasks_.stop_requested()) {
    while (!tasks_.stop_requested() && world_.clock().now() < master.next_heartbeat) {
      (void)co_await kick_.wait_until(world_.clock(), master.next_heartbeat);
    }
    if (tasks_.stop_requested()) break;
    if (world_.clock().now() >= master.next_learning) tasks_.spawn(learn_masters(master));
    Result<bool> again = co_await beat_once(master);
    if (again && (*again || master.losses != proof_.losses())) co_return Result<void>();
    if (again || tasks_.stop_requested()) continue;
    // A slow master still knows this server. One that no longer leads, or was replaced, needs a new registration.
    if (!worth_retrying(again.code())) co_return again.error();
    note_failure(master, again.error());
    bool long_gone = world_.clock().now() > heard_at_ + kLongNoLeader;
    master.next_heartbeat =
        world_.clock().now() + std::min(master.heartbeat, long_gone ? kRegisterPause : kRegisterPauseNoLeader);
  }
  co_return Error(ErrorCode::kCancelled);
}

Task<Result<bool>> ServerAgent::beat_once(Master& master) {
  HeartbeatRequest request{.server = store_.identity().server, .incarnation = kept_.incarnation, .space = space()};
  if (options_.copy_bytes_per_second) request.copy_bytes_per_second = options_.copy_bytes_per_second();
  request.disk_work = store_.disk_work();
  request.address = options_.address;
  request.has_clients = options_.has_clients && options_.has_clients();
  for (ChunkId chunk : bad_) {
    if (request.bad_chunks.size() == kBadChunksPerHeartbeat) break;
    request.bad_chunks.push_back(chunk);
  }
  request.revocations = revocations_;
  master.next_heartbeat = world_.clock().now() + master.heartbeat;
  std::vector<ChunkId> told = request.bad_chunks;
  auto answer = co_await typed_call(master.client, std::move(request), call_options());
  if (!answer) co_return answer.error().in("heartbeat");
  if (answer->reply.register_again) told.clear();  // the master has not read them
  for (ChunkId chunk : told)
    bad_.erase(chunk);
  if (!bad_.empty()) master.next_heartbeat = world_.clock().now();
  Result<void> learned = co_await learn(answer->reply.term, answer->reply.log_time_ms, std::move(answer->reply.keys));
  if (!learned) co_return learned.error();
  access_.raise_write_fence(answer->reply.write_fence_ms);
  learn_revoked(answer->reply.revocations, std::move(answer->reply.revoked));
  if (events_.clients) events_.clients(answer->reply.has_clients);
  master.last_error = ErrorCode{};
  heard_leader(master);
  if (!answer->reply.register_again) proof_.heard(answer->reply.proof, master.losses);
  if (!answer->reply.catching_up || check_caught_up()) caught_up_until_ = world_.clock().now() + kCaughtUpFor;
  if (answer->reply.proof != 0) ever_accepted_ = places_known_ = true;
  co_return answer->reply.register_again;
}

}  // namespace cairn
