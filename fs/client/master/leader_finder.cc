#include "fs/client/master/leader_finder.h"

#include <algorithm>
#include <optional>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kCheckPeriod = std::chrono::milliseconds(250);
constexpr Duration kStatusDeadline = std::chrono::milliseconds(500);
constexpr Duration kProbePeriodMax = std::chrono::seconds(30);
constexpr Duration kLongSeek = std::chrono::seconds(3);  // an election takes about a second
constexpr Duration kAfterLookup = std::chrono::seconds(2);  // to connect and to find the leader
// Clients connect to a restarted follower at a random moment within this time. Otherwise all their handshakes would
// come together, just when that master is needed for an election.
constexpr Duration kReconnectWithin = std::chrono::minutes(1);

// The error's text without the address, which errors of connections repeat.
std::string reason_of(const Error& error, const std::string& address) {
  size_t named = error.context.rfind(address + ": ");
  return named == std::string::npos ? error.context : error.context.substr(named + address.size() + 2);
}

bool is_refusal(ErrorCode code) {
  return code == ErrorCode::kUnauthorized || code == ErrorCode::kWrongCluster || code == ErrorCode::kProtocol;
}
}  // namespace

LeaderFinder::LeaderFinder(World& world, const std::vector<Address>& masters, std::string program)
    : world_(world), changed_(world.executor()), tasks_(world.executor(), world.clock()) {
  options_.hello.program = std::move(program);
  options_.reconnect_pause_max = kSeekPause;
  // Every idle mount sends keepalives, because its request for recalls always waits. So send few: if other requests get
  // no answer, the other masters are asked after kLeaderDoubt.
  options_.keep_alive = kLeaderProbe;
  for (const Address& address : masters)
    (void)master_at(address);
  // Assume that the first master leads. If it does not, it names the leader.
  if (!masters_.empty()) leader_ = last_leader_ = masters_.front().get();
}

void LeaderFinder::start() {
  tasks_.on_stop([this] { changed_.notify_all(); });
  tasks_.spawn(watch());
}

Task<void> LeaderFinder::stop() {
  tasks_.ask_to_stop();  // learn no more masters, because this loop uses the list
  for (size_t i = 0; i < masters_.size(); ++i)
    co_await masters_[i]->client.stop();
  co_await tasks_.stop();
}

void LeaderFinder::set_cluster(ClusterId cluster) {
  options_.hello.cluster = cluster;
  for (auto& master : masters_)
    master->client.set_cluster(cluster);
}

std::vector<Address> LeaderFinder::addresses() const {
  if (leader_ && std::ranges::find(members_, leader_->client.address()) != members_.end()) return members_;
  std::vector<Address> out;
  for (const auto& master : masters_)
    out.push_back(master->client.address());
  return out;
}

LeaderFinder::Master& LeaderFinder::master_at(const Address& address) {
  auto known = std::ranges::find_if(masters_, [&](const auto& master) { return master->client.address() == address; });
  if (known != masters_.end()) return **known;
  masters_.push_back(std::make_unique<Master>(world_, address, options_));
  Master& master = *masters_.back();
  master.client.on_disconnect([this, &master] { lost(master); });
  return master;
}

TimePoint LeaderFinder::extended(TimePoint deadline) const {
  for (const auto& master : masters_) {
    const TimePoint looked_up = master->client.looked_up_at();
    if (looked_up != TimePoint{})
      deadline = std::max(deadline, std::min(looked_up, world_.clock().now()) + kAfterLookup);
  }
  return deadline;
}

// ---------------------------------------------------------------- finding the leader

Task<Result<LeaderFinder::Master*>> LeaderFinder::wait_leader(TimePoint deadline) {
  while (!leader_ && !tasks_.stop_requested()) {
    std::optional<Error> refusal = refused_by_all();
    if (refusal) co_return *refusal;
    deadline = std::min(deadline, wait_limit());
    const NamedWait wait(world_.executor().causes(), world_.clock());
    Result<void> waited = co_await changed_.wait_until(world_.clock(), extended(deadline));
    wait.end(WaitKind::kLeader);
    if (waited || leader_ || world_.clock().now() < extended(deadline)) continue;
    std::string names;
    for (const auto& master : masters_) {
      names += (names.empty() ? "" : ", ") + to_string(master->client.address());
      if (!master->trouble.empty()) names += " (" + master->trouble + ")";
      // The silent addresses may be those of former masters.
      const bool is_shut_out = master->refusal && master->refusal->code == ErrorCode::kUnauthorized;
      if (is_shut_out && let_in_at_ == TimePoint{}) co_return *master->refusal;
    }
    co_return Error(ErrorCode::kUnavailable,
                    names.empty() ? "no master's address was given" : "no master leads at " + names);
  }
  if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);
  co_return leader_;
}

void LeaderFinder::limit_waits(std::optional<Duration> wait_max) {
  wait_max_ = wait_max;
  changed_.notify_all();
}

TimePoint LeaderFinder::wait_limit() const {
  return wait_max_ ? world_.clock().now() + *wait_max_ : kNever;
}

std::optional<Error> LeaderFinder::refused_by_all() const {
  const bool knows_members = last_leader_ && std::ranges::count(members_, last_leader_->client.address()) > 0;
  std::optional<Error> first;
  for (const auto& master : masters_) {
    // Usually nothing answers at the address of a former member.
    if (knows_members && std::ranges::count(members_, master->client.address()) == 0) continue;
    if (!master->refusal) return std::nullopt;
    if (!first) first = master->refusal;
  }
  return world_.clock().now() >= let_in_at_ + kRefusalGrace ? first : std::nullopt;
}

std::optional<Error> LeaderFinder::not_a_master(const Master& master) {
  const Hello* hello = master.client.server_hello();
  if (!hello || !hello->program.starts_with("cairn-chunkserver")) return std::nullopt;
  return Error(ErrorCode::kInvalid, to_string(master.client.address()) +
                                        " is a chunkserver: give a master's address (port 9400 by default)");
}

Error LeaderFinder::judged(Master& master, Error error) {
  if (error.code == ErrorCode::kNotSupported || error.code == ErrorCode::kUnauthorized) {
    std::optional<Error> stranger = not_a_master(master);
    if (stranger) {
      master.refusal = stranger;
      // Another one of the given addresses may be a master.
      return refused_by_all() ? *stranger : Error(ErrorCode::kUnavailable, stranger->context);
    }
  }
  bool refused = is_refusal(error.code) && !master.client.connected();
  if (refused && world_.clock().now() < let_in_at_ + kRefusalGrace) error.code = ErrorCode::kUnavailable;
  return error;
}

Task<Result<void>> LeaderFinder::wait_found(TimePoint deadline) {
  Result<Master*> found = co_await wait_leader(deadline);
  co_return found ? Result<void>() : Result<void>(found.error());
}

Task<void> LeaderFinder::failed(Master& master, Error error, TimePoint began, uint64_t moves, TimePoint deadline) {
  // The request may only be waiting for other clients, and is repeated. The log shows what has delayed a program.
  if (error.code == ErrorCode::kTimeout) log_warning("client.attempt_timed_out", "error={}", quoted(error.message()));
  if (moves == moves_) {
    if (error.code == ErrorCode::kTimeout) doubt();
    if (error.code == ErrorCode::kNotLeader || error.code == ErrorCode::kUnavailable) master.silent_term = term_;
    if (error.code == ErrorCode::kNotLeader) follow(master, leader_hint(error));
    if (error.code == ErrorCode::kUnavailable) {
      // It may refuse requests on this connection because there is a newer one, to another address of the same master.
      master.client.drop("it answered that it cannot");
      lost(master);
    }
  }
  TimePoint next = std::min(extended(deadline), began + kSeekPause);
  while (!tasks_.stop_requested() && world_.clock().now() < next) {
    if (moves != moves_ && leader_ != &master) break;  // ask a new leader immediately
    (void)co_await changed_.wait_until(world_.clock(), next);
  }
}

// Follows the hint of a master that does not lead.
void LeaderFinder::follow(Master& refused, const std::optional<LeaderHint>& hint) {
  if (hint && hint->term >= term_ && hint->address != refused.client.address() && masters_.size() < kMastersKnownMax) {
    Master& named = master_at(hint->address);
    if (named.silent_term == 0 || named.silent_term < hint->term) return lead(named, hint->term);
  }
  lost(refused);
}

void LeaderFinder::lost(Master& master) {
  if (leader_ != &master) return;
  leader_ = nullptr;
  if (seeking_ || tasks_.stop_requested()) return;
  seeking_ = true;
  log_info("client.no_leader", "master={} term={}", to_string(master.client.address()), term_);
  tasks_.spawn(seek());
}

void LeaderFinder::lead(Master& master, uint64_t term) {
  bool news = last_leader_ != &master || term > term_;
  if (leader_ == &master && !news) return;
  Master* before = std::exchange(last_leader_, &master);
  leader_ = &master;
  term_ = std::max(term_, term);
  ++moves_;
  if (news) log_info("client.leader", "master={} term={}", to_string(master.client.address()), term_);
  // Its answers would be outdated.
  if (before && before != &master) before->client.drop("another master leads");
  changed_.notify_all();
  if (found_) found_();
}

void LeaderFinder::heard(Master& master, const MasterStatusReply& status) {
  const ClusterId cluster = options_.hello.cluster;
  if (status.joining || (cluster && status.cluster != cluster)) return lost(master);
  std::vector<Address> members;
  for (const MasterMember& member : status.members) {
    Result<Address> address = parse_address(member.address);
    if (!address) continue;
    if (masters_.size() < kMastersKnownMax) (void)master_at(*address);
    members.push_back(std::move(*address));
  }
  bool newer = status.term > term_ || (!leader_ && status.term == term_);
  if (status.leading && (newer || leader_ == &master)) {
    silent_since_.reset();
    members_ = std::move(members);
    probe_pause_ = std::clamp<Duration>(std::chrono::milliseconds(status.probe_ms), kLeaderProbe, kProbePeriodMax);
    return lead(master, status.term);
  }
  if (!status.leading && leader_ == &master) {
    Result<Address> address = parse_address(status.leader_address);
    std::optional<LeaderHint> hint;
    if (status.leader && address) hint = LeaderHint{status.leader, *address, status.term};
    follow(master, hint);
  }
}

Task<void> LeaderFinder::ask_status(Master& master) {
  if (master.asking) co_return;
  master.asking = true;
  if (!silent_since_ && (!leader_ || leader_ == &master)) silent_since_ = world_.clock().now();
  // A master that has missed the short deadline may only be slow or far away, and must still be found.
  const Duration limit = master.trouble.empty() || leader_ == &master ? kStatusDeadline : kMasterAttempt;
  RpcClient::CallOptions options{.deadline = world_.clock().now() + limit};
  auto answer = co_await typed_call(master.client, MasterStatusRequest{}, options);
  master.asking = false;
  if (tasks_.stop_requested()) co_return;
  master.refusal.reset();
  master.trouble = answer ? std::string() : reason_of(answer.error(), to_string(master.client.address()));
  std::optional<Error> stranger = answer ? std::nullopt : not_a_master(master);
  if (stranger || (!answer && is_refusal(answer.code()))) {
    master.refusal = stranger ? *stranger : answer.error();
    changed_.notify_all();
  }
  if (answer) {
    let_in_at_ = world_.clock().now();
    heard(master, answer->reply);
  } else if (leader_ == &master) {
    answer.error().code == ErrorCode::kTimeout ? doubt() : lost(master);
  }
}

Task<void> LeaderFinder::seek() {
  TimePoint began = world_.clock().now();
  // Perhaps only the connection has failed.
  if (last_leader_) tasks_.spawn(ask_status(*last_leader_));
  Duration pause = kSeekPause;
  const bool all_lost_it = let_in_at_ != TimePoint{};
  if (all_lost_it) co_await pause_seeking(Duration(world_.random().below(static_cast<uint64_t>(pause.count()))));
  while (!leader_ && !tasks_.stop_requested()) {
    // By index, because answers can add masters to the list.
    for (size_t i = 0; i < masters_.size() && !leader_; ++i)
      tasks_.spawn(ask_status(*masters_[i]));
    if (refused_by_all()) pause = kSeekPauseRefused;
    // Clients that have lost their leader at the same moment must not keep asking at the same moment.
    co_await pause_seeking(pause * 3 / 4 + Duration(world_.random().below(static_cast<uint64_t>(pause.count()) / 2)));
    bool long_gone = world_.clock().now() - began > kLongSeek;
    pause = std::min(2 * pause, long_gone ? kSeekPauseLongMax : kSeekPauseMax);
  }
  seeking_ = false;
}

Task<void> LeaderFinder::pause_seeking(Duration pause) {
  TimePoint next = world_.clock().now() + pause;
  while (!leader_ && !tasks_.stop_requested() && world_.clock().now() < next)
    (void)co_await changed_.wait_until(world_.clock(), next);
}

// The leader is slow, or hangs. If there is a new one, the other masters know it.
void LeaderFinder::doubt() {
  TimePoint now = world_.clock().now();
  if (now < next_doubt_ || tasks_.stop_requested()) return;
  next_doubt_ = now + kLeaderDoubt;
  for (size_t i = 0; i < masters_.size(); ++i) {
    if (masters_[i].get() != leader_) tasks_.spawn(ask_status(*masters_[i]));
  }
}

Task<void> LeaderFinder::watch() {
  Result<void> slept = co_await tasks_.sleep_for(kHeadStart);
  doubt();
  TimePoint reconnect_at = kNever;
  const auto lacks_connection = [this](const std::unique_ptr<Master>& master) {
    return master.get() != leader_ && !master->client.connected() && !master->asking &&
           std::ranges::find(members_, master->client.address()) != members_.end();
  };
  while (slept) {
    slept = co_await tasks_.sleep_for(kCheckPeriod);
    if (!slept) co_return;
    if (!leader_) continue;
    TimePoint now = world_.clock().now();
    if (!waiting_.empty() && now - waiting_.front() > kLeaderDoubt) doubt();
    if (now >= reconnect_at) {
      reconnect_at = kNever;
      for (size_t i = 0; i < masters_.size(); ++i) {
        if (lacks_connection(masters_[i])) tasks_.spawn(ask_status(*masters_[i]));
      }
    } else if (reconnect_at == kNever && std::ranges::any_of(masters_, lacks_connection)) {
      reconnect_at = now + Duration(world_.random().below(static_cast<uint64_t>(kReconnectWithin.count())));
    }
    if (now < next_probe_) continue;
    next_probe_ = now + probe_pause_;
    tasks_.spawn(ask_status(*leader_));
  }
}

}  // namespace cairn
