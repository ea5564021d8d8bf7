#include "master/sessions/sessions.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "common/base/log.h"
#include "master/core/command_limits.h"

namespace cairn {

namespace {
constexpr Duration kTickPeriod = std::chrono::seconds(1);
// If this process did not run for so long (it or its machine was stopped), it could not receive renewals. All sessions
// then get their full time again.
constexpr Duration kStall = std::chrono::seconds(1);
// The pause between two entries with renewals grows with the number of sessions. Shorter ones than the minimum are left
// out.
constexpr Duration kGatherPerSession = std::chrono::microseconds(5);
constexpr Duration kGatherMin = std::chrono::milliseconds(1);
constexpr Duration kGatherMax = std::chrono::milliseconds(50);
constexpr size_t kConfirmedMax = 10'000;
constexpr Duration kBusyTickPeriod = std::chrono::milliseconds(20);  // while the machine has deferred work

// Also true before the first chunk is coded, because mounts learn it only with their next renewal.
bool has_cold_data(const Machine& machine) {
  return machine.counters().cold != ColdCounters();
}
}  // namespace

Sessions::Kept::Kept(MasterCore& core, LeaseTableOptions limits)
    : large_(std::make_unique<LargeTables>(limits).release(), FreeOnPool{core.pools().background.get()}),
      leases(large_->leases),
      open_files(large_->open_files),
      unheld(leases),
      turns(core),
      recalls(core, leases),
      locks(core, recalls),
      writers(core) {}

void Sessions::Kept::FreeOnPool::operator()(LargeTables* tables) const {
  pool->submit([owned = std::unique_ptr<LargeTables>(tables)]() mutable { owned.reset(); }, [] {});
}

Sessions::Sessions(MasterCore& core, Kept& kept)
    : core_(core),
      kept_(kept),
      reclaimed_(core.world().executor()),
      restarts_(core.world()),
      activity_(core.world().clock()),
      tasks_(core.world().executor(), core.world().clock()) {
  kept_.recalls.on_fence([this](SessionId session) { return fence(session); });
  kept_.recalls.set_all_known([this] { return all_reclaimed(); });
}

uint64_t Sessions::now_ms() const {
  return static_cast<uint64_t>(core_.world().clock().now().time_since_epoch() / 1ms);
}

void Sessions::start() {
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (entry.session.ended) continue;
    unclaimed_.insert(entry.id);
    if (!entry.session.mountpoint.empty()) older_mounts_.insert(entry.id);
    if (entry.session.keeps_journal) unclaimed_journals_.insert(entry.id);
  }
  kept_.leases.begin_term(core_.term());
  kept_.recalls.start({unclaimed_.begin(), unclaimed_.end()});
  tasks_.spawn(run());
}

Task<void> Sessions::run() {
  TimePoint excused_until{};
  std::optional<ErrorCode> failed;  // why the last tick failed; logged once
  for (;;) {
    bool busy = core_.machine().work_pending();
    TimePoint planned = core_.world().clock().now() + (busy && !failed ? kBusyTickPeriod : kTickPeriod);
    (void)co_await tasks_.sleep_until(planned);
    kept_.unheld.expire(now_ms());
    kept_.offers.expire(now_ms());
    kept_.turns.expire();
    TimePoint now = core_.world().clock().now();
    if (now - planned > kStall) {
      log_warning("master.stalled", "ms={}", (now - planned) / std::chrono::milliseconds(1));
      excused_until = now + std::chrono::milliseconds(core_.machine().cluster().session_ms);
      if (stalled_) stalled_();
    }
    if (now < excused_until) continue;
    if (!core_.machine().wants_ticks() && !core_.machine().work_pending()) continue;
    Result<TickReply> ticked = co_await core_.propose_for<TickReply>(Tick{}, true);
    if (!ticked) {
      if (failed != ticked.code()) log_warning("master.tick_failed", "error={}", quoted(ticked.error().message()));
      failed = ticked.code();
      continue;
    }
    failed.reset();
    for (SessionId session : ticked->ended) {
      log_warning("master.session_expired", "session={}", session);
      forget(session, false);
    }
  }
}

void Sessions::forget(SessionId session, bool by_itself) {
  kept_.open_files.end_session(session);
  kept_.recalls.session_ended(session, by_itself);
  kept_.locks.session_ended(session);
  kept_.nearness.forget_session(session);
  owners_.erase(session);
  lending_.erase(session);
  ordered_.erase(session);
  older_mounts_.erase(session);
  ignoring_rates_.erase(session);
  without_origins_.erase(session);
  unaware_.erase(session);
  restarts_.forget(session);
  activity_.forget(session);
  has_claimed(session);
}

void Sessions::has_claimed(SessionId session) {
  unclaimed_journals_.erase(session);
  if (unclaimed_.erase(session) == 0) return;
  reclaimed_.notify_all();
  if (!unclaimed_.empty()) return;
  for (auto [writer, inode] : std::exchange(writing_, {}))
    kept_.recalls.go_on(writer, inode);
}

Task<Result<void>> Sessions::end(SessionId session) {
  Result<ReplyBody> reply = co_await core_.propose(EndSession{session}, true);
  if (!reply) co_return reply.error();
  forget(session, false);
  co_return Result<void>();
}

Task<void> Sessions::fence(SessionId session) {
  Result<void> ended = co_await end(session);
  if (!ended) {
    log_warning("master.fencing_failed", "session={} error={}", session, quoted(ended.error().message()));
  }
}

Task<uint32_t> Sessions::end_all_of(std::string certificate) {
  std::vector<SessionId> theirs;
  for (const auto& [session, owner] : owners_)
    if (owner.certificate == certificate) theirs.push_back(session);
  uint32_t ended = 0;
  for (SessionId session : theirs) {
    Result<void> done = co_await end(session);
    ended += done.has_value();
  }
  co_return ended;
}

Result<void> Sessions::arrived(SessionId session, const RpcConnection& connection) {
  auto known = owners_.find(session);
  if (known == owners_.end()) {
    if (!core_.machine().session(session)) return {};
  } else if (connection.id() < known->second.connection) {
    return Error(ErrorCode::kUnavailable, "session " + to_string(session) + " now uses another connection");
  } else if (connection.id() == known->second.connection) {
    return {};
  }
  owners_[session] = Owner{connection.id(), connection.certificate_name(), connection.peer(), connection.role()};
  return {};
}

bool Sessions::is_anothers(SessionId session, const RpcConnection& connection) const {
  auto known = owners_.find(session);
  return known != owners_.end() && known->second.certificate != connection.certificate_name();
}

bool Sessions::may_hold(SessionId session) const {
  Result<SessionRecord> record = core_.machine().session(session);
  return record && !record->mountpoint.empty();
}

Result<void> Sessions::check(SessionId session) const {
  Result<SessionRecord> record = core_.machine().session(session);
  if (record) return {};
  // This master may not be the leader any more, and not know the session. Its client would discard unwritten data.
  if (confirmed_ended_.contains(session)) return Error(ErrorCode::kSessionEnded, "session " + to_string(session));
  if (confirming_.insert(session).second) tasks_.spawn(confirm_ended(session));
  return Error(ErrorCode::kUnavailable, "still checking whether session " + to_string(session) + " has ended");
}

Task<void> Sessions::confirm_ended(SessionId session) const {
  Result<void> current = co_await core_.log().read_barrier();
  confirming_.erase(session);
  if (!current || core_.machine().session(session)) co_return;
  if (confirmed_ended_.size() >= kConfirmedMax) confirmed_ended_.clear();  // they will be confirmed again
  confirmed_ended_.insert(session);
}

bool Sessions::keeps_journal(SessionId session) const {
  Result<SessionRecord> record = core_.machine().session(session);
  return record && record->keeps_journal;
}

// Masters of release 0.1.0 cannot apply journals. Once a session has inode numbers, they are part of every master's
// state. So no master is too old, even if one is down.
bool Sessions::takes_journals(SessionId session) const {
  return core_.all_have(Ability::kJournals) || keeps_journal(session);
}

// Mounts up to 0.2.0 would exceed quotas, and remove directories that have snapshots. So they ask for each change.
bool Sessions::may_start_journal(SessionId session) const {
  if (takes_orders(session)) return takes_journals(session);
  auto restricts = [](const RecordReader& records) -> Result<bool> {
    const TreeRules rules = records.counters().trees.rules();
    return rules.tree_limits || rules.owner_limits || !records.snapshots.empty();
  };
  return takes_journals(session) && !*core_.machine().read(ReadMode::kMemoryOnly, restricts);
}

Task<Result<void>> Sessions::wait_known(SessionId session, TimePoint deadline) {
  Result<void> able = co_await wait_reclaimed(deadline);
  if (able) able = check(session);
  co_return able;
}

Task<Result<void>> Sessions::wait_said(SessionId session, TimePoint deadline) {
  while (!has_said(session)) {
    Result<void> waited = co_await reclaimed_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kOverload, "the session has not reported its leases and open files yet");
  }
  co_return Result<void>();
}

Task<Result<void>> Sessions::wait_claims(const std::set<SessionId>* missing, TimePoint deadline) {
  while (!missing->empty()) {
    const NamedWait wait(core_.world().executor().causes(), core_.world().clock());
    Result<void> waited = co_await reclaimed_.wait_until(core_.world().clock(), deadline);
    wait.end(WaitKind::kReclaim);
    if (!waited) co_return Error(ErrorCode::kOverload, "some sessions have not reported their open files yet");
  }
  co_return Result<void>();
}

std::string Sessions::older_mount() const {
  for (const SessionId id : older_mounts_) {
    const Result<SessionRecord> session = core_.machine().session(id);
    if (!session) continue;
    const std::string mount = "the mount " + session->host + ":" + session->mountpoint;
    if (!knows_version(id)) return mount + " has not contacted this leader yet";
    return mount + " runs " + session->program + ": upgrade it";
  }
  return {};
}

Task<Result<OpenSessionReply>> Sessions::open(OpenSessionRequest request) {
  const ColdCounters cold = core_.machine().counters().cold;
  if (!request.reads_parts && !request.mountpoint.empty() && cold.coded_chunks() + cold.begun > 0) {
    log_warning("master.mount_too_old", "host={} program={}", quoted(request.host), quoted(request.program));
    co_return Error(ErrorCode::kNotSupported, "this cluster has coded files, which " + request.program +
                                                  " cannot read: upgrade this mount to 0.4.0 or later");
  }
  const std::string who = " host=" + quoted(request.host) + " mountpoint=" + quoted(request.mountpoint);
  const LogLevel level = request.mountpoint.empty() ? LogLevel::kDebug : LogLevel::kInfo;  // a command
  OpenSession command{.host = std::move(request.host),
                      .mountpoint = std::move(request.mountpoint),
                      .program = std::move(request.program)};
  Result<OpenSessionReply> reply = co_await core_.propose_for<OpenSessionReply>(std::move(command));
  if (!reply) co_return reply;
  if (request.lends_directories) lending_.insert(reply->session);
  ordered_[reply->session] = request.takes_orders;
  if (!request.reads_parts && may_hold(reply->session)) older_mounts_.insert(reply->session);
  if (!request.limits_rates) ignoring_rates_.insert(reply->session);
  if (!request.sends_origins) without_origins_.insert(reply->session);
  kept_.nearness.set_session(reply->session, request.place);
  reply->term = core_.term();
  reply->duration_ms = kept_.recalls.grant_time(reply->session);
  reply->now = core_.world().clock().wall().ns;
  reply->cluster = core_.cluster();
  reply->takes_journals = may_start_journal(reply->session);
  reply->has_cold_data = has_cold_data(core_.machine());
  reply->rules = core_.machine().counters().trees.rules();
  log_at(level, "master.session_opened", "session={}{}", reply->session, who);
  co_return reply;
}

Task<Result<RenewSessionReply>> Sessions::renew(RenewSessionRequest request) {
  Result<void> known = check(request.session);
  if (!known) co_return known.error();
  kept_.nearness.set_session(request.session, request.place);
  // A client that knows this term reports in this request what it holds, which may be nothing.
  bool claims = unclaimed_.contains(request.session) && request.known_term == core_.term();
  // Do this before waiting: files that the client closes in the meantime must be closed after it.
  if (claims) {
    kept_.open_files.reclaim(request.session, request.open_inodes);
  }
  Promise<void> promise(core_.world().executor());
  Future<void> future = promise.future();
  renewals_.push_back({request.session, std::move(promise)});
  if (!renewing_) {
    renewing_ = true;
    tasks_.spawn(renew_batches());
  }
  Result<void> renewed = co_await std::move(future);
  if (!renewed) co_return renewed.error();
  if (claims && !request.unanswered.empty()) {
    Result<void> counted = co_await count_created(request.session, std::move(request.unanswered));
    if (!counted) co_return counted.error();
  }
  known = check(request.session);  // it may have been ended in the meantime
  if (!known) co_return known.error();
  if (request.lends_directories) lending_.insert(request.session);
  ordered_[request.session] |= request.takes_orders;
  if (request.reads_parts) older_mounts_.erase(request.session);
  if (request.limits_rates) {
    ignoring_rates_.erase(request.session);
  } else {
    ignoring_rates_.insert(request.session);
  }
  without_origins_.erase(request.session);
  if (!request.sends_origins) without_origins_.insert(request.session);
  // A dead process cannot cancel its waits for locks, which would look like parts of deadlocks. The new one asks again.
  if (request.restarts.count > restarts_.of(request.session).count) kept_.locks.session_ended(request.session);
  restarts_.hear(request.session, std::move(request.restarts));
  bool unclaimed = unclaimed_.contains(request.session);
  if (unclaimed && claims) {
    Result<void> reclaimed = kept_.leases.reclaim(request.session, request.leases);
    if (!reclaimed) {
      // Two sessions claim conflicting leases. End this one, so that its client drops its cache.
      log_warning("master.wrong_claim", "session={} error={}", request.session, quoted(reclaimed.error().message()));
      Result<void> ended = co_await end(request.session);
      if (!ended) co_return ended.error();
      co_return Error(ErrorCode::kSessionEnded, "session " + to_string(request.session));
    }
    for (const HeldLease& held : request.leases) {
      if (held.exclusive) kept_.unheld.taken(held.inode);
      if (held.writing) writing_.emplace(request.session, held.inode);
    }
    unclaimed = request.more;
    if (!unclaimed) has_claimed(request.session);
  }
  if (request.writes_back) kept_.recalls.allow_more_time(request.session);
  co_return RenewSessionReply{.term = kept_.leases.term(),
                              .duration_ms = kept_.recalls.grant_time(request.session),
                              .now = core_.world().clock().wall().ns,
                              .reclaim = unclaimed,
                              .takes_journals = may_start_journal(request.session),
                              .watched = activity_.renewed(request.session, request.load),
                              .has_cold_data = has_cold_data(core_.machine())};
}

// The previous leader created these files, but stopped before it could answer. Their creator will repeat the requests.
Task<Result<void>> Sessions::count_created(SessionId session, std::vector<uint64_t> unanswered) {
  auto ask = [session, sequences = std::move(unanswered)](Machine& machine, ReadMode mode) {
    return machine.created(session, sequences, mode);
  };
  Result<std::vector<InodeId>> created = co_await core_.read(std::move(ask));
  if (!created) co_return created.error();
  // A session that has reported everything may also have closed some of these files since.
  if (unclaimed_.contains(session)) kept_.open_files.reclaim(session, *created);
  co_return Result<void>();
}

// Renewals that arrive while an entry is being logged, or in the pause after it, share the next one. So many sessions
// need few entries.
Task<void> Sessions::renew_batches() {
  while (!renewals_.empty()) {
    // After a change of leaders, all sessions renew at the same time.
    std::vector<Renewal> all = std::exchange(renewals_, {});
    auto rest = all.begin() + static_cast<ptrdiff_t>(std::min(all.size(), kSessionsInCommandMax));
    std::vector<Renewal> batch(std::move_iterator(all.begin()), std::move_iterator(rest));
    renewals_ = std::vector<Renewal>(std::move_iterator(rest), std::move_iterator(all.end()));
    RenewSessions command;
    for (const Renewal& renewal : batch)
      command.sessions.push_back(renewal.session);
    Result<RenewSessionsReply> reply = co_await core_.propose_for<RenewSessionsReply>(std::move(command), true);
    for (Renewal& renewal : batch) {
      if (!reply) {
        renewal.promise.set(reply.error());
      } else if (std::ranges::find(reply->ended, renewal.session) != reply->ended.end()) {
        renewal.promise.set(Error(ErrorCode::kSessionEnded, "session " + to_string(renewal.session)));
      } else {
        renewal.promise.set({});
      }
    }
    const Duration pause = kGatherPerSession * static_cast<int64_t>(core_.machine().counters().sessions);
    if (pause >= kGatherMin && all_reclaimed()) (void)co_await tasks_.sleep_for(std::min(pause, kGatherMax));
  }
  renewing_ = false;
}

Task<Result<EmptyReply>> Sessions::close(CloseSessionRequest request) {
  const LogLevel level = may_hold(request.session) ? LogLevel::kInfo : LogLevel::kDebug;
  Result<ReplyBody> reply = co_await core_.propose(EndSession{request.session}, true);
  if (!reply) co_return reply.error();
  log_at(level, "master.session_closed", "session={}", request.session);
  forget(request.session, true);
  co_return EmptyReply{};
}

}  // namespace cairn
