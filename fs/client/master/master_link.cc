#include "fs/client/master/master_link.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/coding/code.h"
#include "common/namespace/operations.h"
#include "fs/client/trees/quota_retry.h"

namespace cairn {

namespace {
constexpr Duration kActivityWait = 2s;  // a later report is useless
constexpr Duration kRatesWait = 2s;     // the question is repeated anyway
constexpr Duration kAwayAfter = 2s;     // an election takes about a second
constexpr Duration kCloseWait = std::chrono::seconds(2);
// Margin for clocks of two machines that drift apart: 1 % of the session's time, plus this.
constexpr Duration kValidMargin = std::chrono::milliseconds(200);
constexpr Duration kRenewPeriodMin = std::chrono::milliseconds(100);
constexpr Duration kRenewPeriodMax = std::chrono::seconds(3);
}  // namespace

MasterLink::MasterLink(World& world, ClientOptions options)
    : world_(world),
      options_(std::move(options)),
      patience_(world.clock(), options_.request_timeout, options_.hard),
      masters_(world, options_.masters, options_.program),
      started_(world.clock().now()),
      replaced_(world.executor()),
      renewal_(world.executor()),
      valid_(world.executor()),
      requests_(world.metrics().counter("cairn_client_master_requests_total",
                                        "requests to masters, except session renewals")),
      tasks_(world.executor(), world.clock()) {
  masters_.on_found([this] { renew_soon(); });
  if (!options_.memory) options_.memory = std::make_shared<StateMemory>();
  masters_.before_sending([this] { memory().commit(); });
  restore();
}

Task<Result<void>> MasterLink::open_session() {
  if (options_.masters.empty()) co_return Error(ErrorCode::kInvalid, "no master's address was given");
  masters_.start();
  // If the previous process had no session either, the kernel is waiting for this one.
  const bool waits = !options_.mount_anyway || options_.restarts.count == 0;
  Result<void> opened = co_await try_open_session(world_.clock().now() + (waits ? options_.connect_timeout : 0s));
  if (opened.failed_with(ErrorCode::kUnavailable) && options_.mount_anyway) {
    replacing_ = true;
    tasks_.spawn(replace_session());
    opened = {};
  }
  if (opened) start_renewing();
  co_return opened;
}

void MasterLink::start_renewing() {
  tasks_.on_stop([this] {
    renewal_.notify_all();
    valid_.notify_all();
  });
  tasks_.spawn(renew_forever());
}

// ---------------------------------------------------------------- the session of the previous process

void MasterLink::keep_session() {
  memory().put(session_record_,
               KeptSession{.session = session_.value, .cluster = cluster_.value, .next_sequence = next_sequence_},
               options_.host);
}

void MasterLink::restore() {
  for (auto& found : memory().take<KeptSession>()) {
    session_ = SessionId(found.value.session);
    cluster_ = ClusterId(found.value.cluster);
    next_sequence_ = found.value.next_sequence;
    // Under another name, the mount's next session would lose its claims.
    if (!found.tail.empty()) options_.host = found.tail;
    session_record_ = std::move(found.record);
  }
  for (auto& found : memory().take<KeptChange>()) {
    const uint64_t sequence = found.value.sequence;
    if (sequence != KeptChange::kOfEndedSession) in_flight_.insert(sequence);
    if (found.value.opens != 0) creating_.insert(sequence);
    inherited_.emplace(sequence, std::move(found));
  }
}

void MasterLink::resume_session() {
  if (cluster_) masters_.set_cluster(cluster_);
  masters_.start();
  renew_now_ = leases_unconfirmed_ = true;
  start_renewing();
}

std::vector<KeptChange> MasterLink::unanswered() const {
  std::vector<KeptChange> all;
  for (const auto& [sequence, found] : inherited_)
    all.push_back(found.value);
  return all;
}

Task<void> MasterLink::give_up_session(SessionId session) {
  if (session != session_ || replacing_) co_return;
  replacing_ = true;
  // If this fails, the session expires.
  (void)co_await masters_.ask_once(CloseSessionRequest{.session = session}, world_.clock().now() + kCloseWait);
  tasks_.spawn(replace_session());
}

// ---------------------------------------------------------------- sessions and changes

// A request that had to wait for another mount raises the estimate only a little. A Unix socket crosses no network: its
// delay is processor time, which fetching ahead does not save.
void MasterLink::note_round_trip(Duration took) {
  if (const Address* leader = masters_.leader(); leader && leader->kind == Address::Kind::kUnix) return;
  round_trip_ = round_trip_ == Duration::zero() ? took : std::min(took, round_trip_ + round_trip_ / 16);
}

void MasterLink::hear_who(bool takes_journals, const ActsAs& acts_as) {
  actor_ = Actor::of(acts_as);
  takes_journals_ = takes_journals || actor_;
}

// A new session counts its changes from 1 again. Changes of the previous session may still wait for an answer. The next
// process must not use their numbers: the masters would take other changes for repetitions, and not make them.
void MasterLink::end_numbers() {
  const auto mark = [this](Record& record, const KeptChange& kept) {
    memory().put(record, KeptChange{.sequence = KeptChange::kOfEndedSession, .request = kept.request});
  };
  for (SentChange& sent : sent_)
    mark(sent.record, sent.kept);
  for (auto& [sequence, found] : inherited_)
    mark(found.record, found.value);
  next_sequence_ = 1;
  in_flight_.clear();
  creating_.clear();
}

Task<Result<void>> MasterLink::try_open_session(TimePoint deadline) {
  Error last(ErrorCode::kUnavailable);
  while (world_.clock().now() < masters_.extended(deadline) && !tasks_.stop_requested()) {
    TimePoint asked = world_.clock().now();
    OpenSessionRequest request{.host = options_.host,
                               .mountpoint = options_.mountpoint,
                               .program = options_.program,
                               .lends_directories = true,
                               .takes_orders = true,
                               .reads_parts = true,
                               .limits_rates = true,
                               .place = {.machine = world_.machine_id(), .domain = options_.domain},
                               .sends_origins = true};
    auto reply = co_await masters_.ask_once(std::move(request), deadline);
    if (reply) {
      session_ = reply->session;
      cluster_ = reply->cluster;
      term_ = reply->term;
      hear_who(reply->takes_journals, reply->acts_as);
      has_cold_data_ = reply->has_cold_data;
      hear_of_rates(reply->has_rate_limits);
      first_rules_ = reply->rules;
      session_time_ = std::chrono::milliseconds(reply->duration_ms);
      valid_until_ = asked + session_time_ - session_time_ / 100 - kValidMargin;
      end_numbers();
      keep_session();
      masters_.set_cluster(cluster_);
      clock_.answered(asked, world_.clock().now(), reply->now);
      co_return Result<void>();
    }
    last = reply.error();
    if (!is_masters_trouble(last.code)) break;
  }
  std::string names;
  for (const Address& address : options_.masters)
    names += (names.empty() ? "" : ", ") + to_string(address);
  ErrorCode code = is_masters_trouble(last.code) ? ErrorCode::kUnavailable : last.code;
  co_return Error(code, "no session with a master at " + names + ": " + in_words(last));
}

Duration MasterLink::valid_left() const {
  if (replacing_) return Duration::zero();
  return std::max(valid_until_ - world_.clock().now(), Duration::zero());
}

Task<Result<void>> MasterLink::wait_valid(Deadline deadline) {
  while (suspended() && !tasks_.stop_requested()) {
    if (shut_out_) co_return *shut_out_;
    deadline = deadline.at_most(masters_.wait_limit());
    if (patience_.is_over(deadline)) co_return Error(ErrorCode::kIo, "the masters did not renew the session in time");
    std::optional<Error> refusal = masters_.refused_by_all();
    if (refusal) co_return Error(ErrorCode::kIo, refusal->message());
    if (!wanted_valid_) {
      wanted_valid_ = true;
      renew_soon();
    }
    (void)co_await patience_.wait(valid_, deadline);
  }
  co_return tasks_.stop_requested() ? Result<void>(ErrorCode::kCancelled) : Result<void>();
}

void MasterLink::soften() {
  patience_.soften();
  valid_.notify_all();
}

bool MasterLink::masters_are_away() const {
  return patience_.is_hard() && masters_.silence() >= kAwayAfter && !shut_out_ && !masters_.refused_by_all();
}

// A leader that is found gets a renewal immediately.
Task<void> MasterLink::wait_while_cut_off(Deadline deadline) {
  while (is_cut_off() && !patience_.is_over(deadline))
    (void)co_await patience_.wait(valid_, deadline);
}

Task<Result<MutationReply>> MasterLink::mutate(MetaOp op, RequestId request, Author by) {
  const Deadline deadline = request_deadline(request);
  for (QuotaRetry retry;;) {
    // If this machine was asleep, the masters may have ended the session. Find out before sending the change: if an
    // attempt gets no answer, it would remain unknown whether the change was made. If the session does not become
    // valid, the attempt returns the reason.
    (void)co_await wait_valid(deadline);
    const SessionId session = session_;
    Result<MutationReply> reply = co_await mutate_until(op, deadline, {.request = request, .by = by});
    if (reply.failed_with(ErrorCode::kSessionEnded) && session != session_) continue;
    const std::optional<Duration> pause = reply ? std::nullopt : retry.pause_after(reply.error());
    if (!pause || patience_.is_over(deadline, *pause)) co_return reply;
    Result<void> slept = co_await tasks_.sleep_for(*pause);
    if (!slept) co_return reply;
  }
}

Task<Result<MutationReply>> MasterLink::mutate_in(SessionId session, MetaOp op) {
  return mutate_until(std::move(op), request_deadline(), {.only_in = session});
}

Task<Result<void>> MasterLink::wait_replaced(Deadline deadline) {
  while (replacing_ && !tasks_.stop_requested()) {
    if (shut_out_) co_return *shut_out_;
    deadline = deadline.at_most(masters_.wait_limit());
    Result<void> waited = co_await patience_.wait(replaced_, deadline);
    if (!waited) co_return Error(ErrorCode::kUnavailable, "the masters did not open a session in time");
  }
  co_return Result<void>();
}

namespace {
// Whether the operation does not depend on changes that this mount has not reported yet.
bool about_no_inode(const MetaOp& op) {
  return std::holds_alternative<JournalOp>(op) || std::holds_alternative<GrantInodesOp>(op) ||
         std::holds_alternative<GrantChunksOp>(op) || std::holds_alternative<ReturnChunksOp>(op);
}
}  // namespace

void MasterLink::number(MutateRequest& request, const ChangeTag& tag, SentChange& sent) {
  sent_.push_back(sent);
  if (const auto earlier = inherited_.find(tag.sequence); tag.sequence != 0 && earlier != inherited_.end()) {
    request.sequence = tag.sequence;
    sent.kept = earlier->second.value;
    sent.record = std::move(earlier->second.record);
    inherited_.erase(earlier);
    return;
  }
  request.sequence = next_sequence_++;
  in_flight_.insert(request.sequence);
  const auto* create = std::get_if<CreateOp>(&request.op);
  const bool opens = create && create->open;
  if (opens) creating_.insert(request.sequence);
  keep_session();
  sent.kept = {.sequence = request.sequence,
               .request = tag.request,
               .journal_entries = tag.journal_entries,
               .opens = opens,
               .about_trees = tag.request != 0 && user_in(request.op) != nullptr};
  memory().put(sent.record, sent.kept);
}

Task<Result<MutationReply>> MasterLink::mutate_until(MetaOp op, Deadline deadline, ChangeTag tag) {
  const SessionId before = session_;
  Origin origin = origin_of(op, tag.request);
  // An inherited change precedes the rest of the journal, which is not being sent yet.
  if (tag.sequence == 0 && own_changes_ && own_changes_->untold({}) && !about_no_inode(op)) {
    Result<void> told = co_await own_changes_->wait_told({}, deadline);
    if (!told) co_return told.error();
  }
  Result<void> replaced = co_await wait_replaced(deadline);
  if (!replaced) co_return replaced.error();
  if (tag.sequence != 0 && session_ != before) co_return session_ended(ErrorCode::kIo);
  if (tag.only_in && session_ != tag.only_in) co_return session_ended(ErrorCode::kIo);
  if (is_abandoned(tag.request)) co_return Error(ErrorCode::kInterrupted);
  if (const Result<void> free = check_fence_ ? check_fence_(tag.by) : Result<void>(); !free) co_return free.error();
  MutateRequest request{.session = session_, .now = now(), .op = std::move(op), .origin = std::move(origin)};
  SentChange sent;
  number(request, tag, sent);
  deadline = deadline.for_request(0);  // later calls depend on the outcome
  Result<MutationReply> result(ErrorCode::kIo);
  bool unknown = false;  // an attempt without an answer may have made the change
  std::string obstacle;  // why the masters have put it off
  TimePoint refused_at = kNever;
  for (;;) {
    request.first_unacknowledged =
        in_flight_.empty() ? request.sequence : std::min(*in_flight_.begin(), request.sequence);
    requests_.add();
    auto reply = co_await masters_.ask_once(request, patience_.for_attempt(deadline));
    if (reply) {
      saw_changes(*reply);
      result = std::move(*reply);
      break;
    }
    Error error = reply.error();
    if (error.code == ErrorCode::kOverload) obstacle = error.context;
    if (error.code == ErrorCode::kTimeout && !obstacle.empty()) error.context = obstacle;
    if (const auto* set = std::get_if<SetAttributesOp>(&request.op); set && error.code == ErrorCode::kBusy) {
      refused_at = std::min(refused_at, world_.clock().now());
      if (session_ == request.session && outwaits_read(set->inode, refused_at)) continue;
      // The masters refuse a blocked truncation before they look for the reply to an earlier attempt.
      if (unknown) error.code = ErrorCode::kIo;
    }
    unknown = unknown || error.code != ErrorCode::kSessionEnded;
    // A change belongs to its session. In another one, it would be a different change, and could be made twice.
    bool again = co_await may_retry(error, deadline, request.session);
    if (!again || session_ != request.session) {
      bool ended = error.code == ErrorCode::kSessionEnded || session_ != request.session;
      ErrorCode code = unknown ? ErrorCode::kIo : ErrorCode::kSessionEnded;
      if (ended) error = shut_out_.value_or(session_ended(code));
      result = error;
      break;
    }
  }
  if (session_ == request.session) {
    in_flight_.erase(request.sequence);
    creating_.erase(request.sequence);
  } else if (result) {
    result->lease = result->parent_lease = {};
  }
  sent.unlink();
  sent.record.erase();
  co_return result;
}

// The kernel keeps a page locked during its READ, so the recall waits for that read anyway, perhaps through an outage.
// Later reads do not count: an endless series of them would hide a real deadlock.
bool MasterLink::outwaits_read(InodeId file, TimePoint refused_at) const {
  return patience_.is_hard() && !closing_ && oldest_read_ && oldest_read_(file) <= refused_at;
}

Task<bool> MasterLink::may_retry(Error error, Deadline deadline, SessionId used) {
  if (tasks_.stop_requested() || closing_) co_return false;
  if (error.code == ErrorCode::kSessionEnded) {
    if (used == session_ && !replacing_) {
      replacing_ = true;
      tasks_.spawn(replace_session());
    }
    Result<void> replaced = co_await wait_replaced(deadline);
    if (!replaced) co_return false;
  } else if (!is_masters_trouble(error.code)) {
    co_return false;
  } else if (deadline.is_patient() || masters_are_away()) {  // not for a poll that had nothing to report
    patience_.note_outage("masters", error);
  }
  co_return !patience_.is_over(deadline);
}

Task<void> MasterLink::replace_session() {
  if (session_) log_warning("client.session_ended", "session={}", session_);
  // A mount at boot has a long timeout, but failures must still appear in the log.
  const Duration attempt = std::min(options_.connect_timeout, ClientOptions().connect_timeout);
  while (!tasks_.stop_requested()) {
    Result<void> opened = co_await try_open_session(world_.clock().now() + attempt);
    if (opened) break;
    log_warning("client.no_session", "error={}", quoted(opened.error().message()));
    patience_.note_outage("masters", opened.error());
    const bool refused = opened.failed_with(ErrorCode::kAccess) || opened.failed_with(ErrorCode::kUnauthorized) ||
                         opened.failed_with(ErrorCode::kWrongCluster);
    shut_out_ = refused ? std::optional(opened.error()) : std::nullopt;
    replaced_.notify_all();
    valid_.notify_all();
    Result<void> slept = co_await tasks_.sleep_for(std::chrono::seconds(1));
    if (!slept) break;
  }
  shut_out_.reset();
  if (session_lost_) co_await session_lost_();
  replacing_ = false;
  wanted_valid_ = false;
  replaced_.notify_all();
  valid_.notify_all();
}

void MasterLink::renew_soon() {
  renew_now_ = true;
  renewal_.notify_all();
}

Task<void> MasterLink::renew_forever() {
  while (!tasks_.stop_requested()) {
    TimePoint next =
        world_.clock().now() + std::clamp<Duration>(session_time_ * 3 / 10, kRenewPeriodMin, kRenewPeriodMax);
    while (!renew_now_ && world_.clock().now() < next && !tasks_.stop_requested())
      (void)co_await renewal_.wait_until(world_.clock(), next);
    renew_now_ = false;
    if (replacing_ || tasks_.stop_requested()) continue;
    co_await renew_once();
    wanted_valid_ = false;
    valid_.notify_all();
  }
}

Task<Result<RenewSessionReply>> MasterLink::renew(RenewSessionRequest request) {
  TimePoint deadline = world_.clock().now() + std::max<Duration>(session_time_, kMasterAttempt);
  for (;;) {
    request.session = session_;
    if (snapshot_reads_) request.snapshot_reads = snapshot_reads_();
    auto reply = co_await masters_.ask_once(request, deadline);
    if (reply && request.session == session_) co_return reply;
    Error error = reply ? Error(ErrorCode::kSessionEnded) : reply.error();
    bool again = co_await may_retry(error, deadline, request.session);
    if (!again) co_return error;
    // There may be a new leader, which must receive the whole report.
    if (request.session != session_ || !request.leases.empty() || !request.open_inodes.empty()) co_return error;
  }
}

Task<void> MasterLink::renew_once() {
  RenewSessionRequest request{.known_term = term_,
                              .lends_directories = true,
                              .takes_orders = true,
                              .restarts = options_.restarts,
                              .reads_parts = true,
                              .writes_back = writes_back_ && writes_back_(),
                              .limits_rates = true,
                              .place = {.machine = world_.machine_id(), .domain = options_.domain},
                              .sends_origins = true};
  if (request.restarts.count > 0)
    request.restarts.ago_ms += static_cast<uint64_t>((world_.clock().now() - started_) / std::chrono::milliseconds(1));
  if (const auto activity = activity_.lock()) request.load = activity->load();
  std::vector<InodeId> held;  // open inodes that are not yet reported
  std::vector<HeldLease> leases;
  bool telling = false;
  for (;;) {
    TimePoint asked = world_.clock().now();
    auto reply = co_await renew(request);
    if (!reply) {
      log_warning("client.renewal_failed", "session={} error={}", session_, quoted(reply.error().message()));
      renew_now_ = telling;  // other clients wait until the new leader has the report
      // A refusal takes no time, and wait_valid() would ask again immediately.
      if (!is_masters_trouble(reply.code()) && reply.code() != ErrorCode::kSessionEnded)
        (void)co_await tasks_.sleep_for(kRenewPeriodMin);
      co_return;
    }
    clock_.answered(asked, world_.clock().now(), reply->now);
    hear_who(reply->takes_journals, reply->acts_as);
    has_cold_data_ = reply->has_cold_data;
    hear_of_rates(reply->has_rate_limits);
    if (const auto activity = activity_.lock(); activity && reply->watched) activity->watched();
    // A new leader must learn what this mount holds before anyone may change it. If yet another one takes over before
    // it has received everything, the report starts again.
    bool goes_on = telling && reply->term == request.known_term;
    bool all_told = goes_on && !request.more;
    if (!goes_on && reply->reclaim && open_inodes_) {
      held = open_inodes_();
      request.unanswered.assign(creating_.begin(), creating_.end());
      leases = leases_ ? leases_() : std::vector<HeldLease>();
      telling = leases_unconfirmed_ = true;
      request.known_term = reply->term;
    } else if (!goes_on) {
      all_told = true;
    } else {
      request.unanswered.clear();  // sent with the first page
    }
    if (all_told) {
      term_ = reply->term;
      // Also after a report whose answer was lost, or which the previous process has sent.
      if (std::exchange(leases_unconfirmed_, false) && leases_told_) leases_told_(term_);
      co_await renewed(asked, reply->duration_ms);
      co_return;
    }
    size_t told = std::min<size_t>(held.size(), options_.reclaim_page);
    request.open_inodes.assign(held.end() - static_cast<ptrdiff_t>(told), held.end());
    held.resize(held.size() - told);
    size_t leases_told = std::min<size_t>(leases.size(), options_.reclaim_page);
    request.leases.assign(leases.end() - static_cast<ptrdiff_t>(leases_told), leases.end());
    leases.resize(leases.size() - leases_told);
    request.more = !held.empty() || !leases.empty();
  }
}

Task<bool> MasterLink::report_activity(Activity activity) {
  ReportActivityRequest request{.session = {}, .activity = std::move(activity)};
  const auto reply = co_await ask_session(std::move(request), world_.clock().now() + kActivityWait, true);
  co_return reply && reply->watched;
}

void MasterLink::set_rate_listener(const std::weak_ptr<RateListener>& listener) {
  rate_listener_ = listener;
  hear_of_rates(has_rate_limits_);
}

void MasterLink::hear_of_rates(bool exist) {
  has_rate_limits_ = exist;
  if (const auto listener = rate_listener_.lock()) listener->limits_exist(exist);
}

void MasterLink::release_limited_calls() {
  if (const auto listener = rate_listener_.lock()) listener->release_waiting();
}

Task<Result<RatesReply>> MasterLink::rates_of(std::vector<InodeId> inodes) {
  return ask_session(RatesRequest{.inodes = std::move(inodes)}, world_.clock().now() + kRatesWait);
}

Task<void> MasterLink::renewed(TimePoint asked, uint32_t duration_ms) {
  SessionId renewed = session_;
  Duration time = std::chrono::milliseconds(duration_ms);
  if (time <= 1ms && time_withheld_) time_withheld_();
  if (suspended() && before_resuming_) {
    bool known = co_await before_resuming_();
    if (!known || session_ != renewed) co_return;
  }
  session_time_ = time;
  valid_until_ = std::max(valid_until_, asked + time - time / 100 - kValidMargin);
  if (!suspended()) valid_.notify_all();
}

Task<Result<OpenChunkReply>> MasterLink::replica_failed(ReplicaFailedRequest request) {
  return ask(std::move(request));
}

Task<Result<ChunkGrant>> MasterLink::renew_grant(RenewGrantRequest request) {
  return ask(request);
}

Task<Result<EmptyReply>> MasterLink::report_bad_replica(ReportBadReplicaRequest request, TimePoint deadline) {
  return ask_until(request, deadline);
}

Task<bool> MasterLink::has_lost(InodeId inode, uint64_t index, ChunkId chunk) {
  const TimePoint deadline = world_.clock().now() + kMasterAttempt;
  // Not ask_until(), which would first wait for the journal.
  const InfoRequest request{.inode = inode, .first_index = index, .count = 1};
  const Result<InfoReply> info = co_await masters_.ask_once(request, deadline);
  if (!info) co_return false;
  if (info->chunks.empty() || info->chunks.front().index != index || (chunk && info->chunks.front().chunk != chunk)) {
    if (!chunk) co_return false;
    const Result<ChunkGrant> grant = co_await ask_until(RenewGrantRequest{.chunk = chunk}, deadline);
    co_return grant && grant->replicas.empty();
  }
  const ChunkInfo& found = info->chunks.front();
  const auto may_return = [](const ReplicaInfo& one) {
    return one.server && one.state != "bad" && one.state != "missing";
  };
  const std::optional<Code> code = code_numbered(found.code);
  co_return std::ranges::count_if(found.replicas, may_return) < (code ? code->data : 1);
}

void MasterLink::set_closing(bool closing) {
  closing_ = closing;
  masters_.limit_waits(closing ? std::optional(kCloseWait) : std::nullopt);
  replaced_.notify_all();
  valid_.notify_all();
}

Task<void> MasterLink::close(TimePoint deadline) {
  closing_ = true;
  if (session_) {
    TimePoint until = std::min(deadline, world_.clock().now() + kCloseWait);
    auto closed = co_await masters_.ask_once(CloseSessionRequest{.session = session_}, until);
    if (!closed)
      log_warning("client.close_session_failed", "session={} error={}", session_, quoted(closed.error().message()));
  }
  co_await masters_.stop();
  co_await tasks_.stop();
  replaced_.notify_all();
}

}  // namespace cairn
