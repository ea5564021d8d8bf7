#include "master/sessions/sessions.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "common/base/log.h"
#include "master/core/command_limits.h"
#include "master/namespace/trees/claims.h"
#include "master/sessions/overflow_excuse.h"
#include "master/sessions/silent_holdings.h"

namespace cairn {

namespace {
constexpr Duration kTickPeriod = std::chrono::seconds(1);
// If this process did not run for so long (it or its machine was stopped), it could not receive renewals. All sessions
// then get their full time again.
constexpr Duration kStall = std::chrono::seconds(1);
constexpr int kSlowLogShare = 10;  // the log is slow if a renewal waits for this fraction of the session time
// The pause between two entries with renewals grows with the number of sessions. Shorter ones than the minimum are left
// out.
constexpr Duration kGatherPerSession = std::chrono::microseconds(5);
constexpr Duration kGatherMin = std::chrono::milliseconds(1);
constexpr Duration kGatherMax = std::chrono::milliseconds(50);
constexpr Duration kDrainLookPeriod = std::chrono::seconds(10);
constexpr size_t kConfirmedMax = 10'000;
constexpr Duration kBusyTickPeriod = std::chrono::milliseconds(20);  // while the machine has deferred work

// Also true before the first chunk is coded, because mounts learn it only with their next renewal.
bool has_cold_data(const Machine& machine) {
  return machine.counters().cold != ColdCounters();
}
}  // namespace

Sessions::Kept::Kept(MasterCore& core, LeaseTableOptions limits, Duration grace, FootprintOptions footprint_options)
    : large_(std::make_unique<LargeTables>(limits).release(), FreeOnPool{core.pools().background.get()}),
      leases(large_->leases),
      open_files(large_->open_files),
      unheld(leases, [this](SessionId session) { return !unreported.contains(session); }),
      turns(core),
      recalls(core, leases),
      footprints(core, leases, open_files, recalls, footprint_options),
      lapses(core, leases, recalls, grace),
      unreported(core, leases, footprints, lapses),
      locks(core, recalls, lapses),
      writers(core) {}

void Sessions::Kept::FreeOnPool::operator()(LargeTables* tables) const {
  pool->submit([owned = std::unique_ptr<LargeTables>(tables)]() mutable { owned.reset(); }, [] {});
}

Sessions::Sessions(MasterCore& core, Kept& kept)
    : core_(core),
      kept_(kept),
      restarts_(core.world()),
      activity_(core.world().clock()),
      tasks_(core.world().executor(), core.world().clock()) {}

uint64_t Sessions::now_ms() const {
  return static_cast<uint64_t>(core_.world().clock().now().time_since_epoch() / 1ms);
}

void Sessions::start(std::function<void(std::string)> record_event) {
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (entry.session.ended) continue;
    kept_.footprints.begin_session(entry.id);
    if (const std::optional<SessionOwner>& owner = entry.session.owner) {
      owners_[entry.id] = {.certificate = owner->certificate, .peer = owner->peer, .role = PeerRole{owner->role}};
    }
  }
  kept_.leases.begin_term(core_.term());
  kept_.unreported.start();
  const auto is_delayed = [this](SessionId session) { return waits_for_log(session); };
  kept_.recalls.start({.fence = [this](SessionId session) { return fence(session); },
                       .lapse = [this](SessionId session) { return kept_.lapses.lapse_instead_of_ending(session); },
                       .need = [this](SessionId session, InodeId inode) { kept_.lapses.need_inode(session, inode); },
                       .all_known = [this] { return kept_.unreported.only_lapsed(); },
                       .waits_for_log = is_delayed,
                       .leases_ended = [this](SessionId session) { has_claimed(session); }});
  const auto fell_silent = [this](SessionId session) {
    kept_.unreported.fell_silent(session);
    kept_.locks.drop_waits(session);
    continue_page_writes();
  };
  kept_.lapses.start({.end = [this](SessionId session) { return end(session); },
                      .fell_silent = fell_silent,
                      .waits_for_log = is_delayed,
                      .record_event = std::move(record_event)});
  tasks_.spawn(run());
  tasks_.spawn(watch_drains());
}

Task<void> Sessions::watch_drains() {
  for (;;) {
    (void)co_await tasks_.sleep_for(kDrainLookPeriod);
    if (!kept_.lapses.silent().empty()) co_await need_uncommitted_chunks(&core_, &kept_.lapses);
  }
}

Task<void> Sessions::run() {
  TimePoint excused_until{};
  OverflowExcuse overflow(core_.world().metrics());
  std::optional<ErrorCode> failed;  // why the last tick failed; logged once
  for (;;) {
    bool busy = core_.machine().work_pending();
    TimePoint planned = core_.world().clock().now() + (busy && !failed ? kBusyTickPeriod : kTickPeriod);
    (void)co_await tasks_.sleep_until(planned);
    kept_.unheld.expire(now_ms());
    kept_.offers.expire(now_ms());
    kept_.turns.expire();
    kept_.footprints.tend([this](SessionId session) { return has_said(session); });
    TimePoint now = core_.world().clock().now();
    if (now - planned > kStall) {
      log_warning("master.stalled", "ms={}", (now - planned) / std::chrono::milliseconds(1));
      excused_until = now + std::chrono::milliseconds(core_.machine().cluster().session_ms);
      if (stalled_) stalled_();
    }
    const TimePoint crowded_until = overflow.look(now, core_.machine().cluster().session_ms * 1ms);
    kept_.recalls.fence_none_before(crowded_until);
    if (now < std::max(excused_until, crowded_until)) continue;
    kept_.lapses.look();
    if (!core_.machine().wants_ticks() && !core_.machine().work_pending()) continue;
    Result<TickReply> ticked = co_await core_.propose_for<TickReply>(Tick{kept_.lapses.grace_ms()}, true);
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
  kept_.footprints.end_session(session);
  kept_.open_files.end_session(session);
  kept_.lapses.forget(session);
  kept_.recalls.session_ended(session, by_itself);
  kept_.locks.drop_waits(session);
  kept_.nearness.forget_session(session);
  owners_.erase(session);
  unaware_.erase(session);
  restarts_.forget(session);
  activity_.forget(session);
}

void Sessions::has_claimed(SessionId session) {
  kept_.unreported.erase(session);
  continue_page_writes();
}

// Pages of these inodes were being written. Their commits recall nothing, so all holders are asked again first.
void Sessions::continue_page_writes() {
  for (const InodeId inode : std::exchange(writing_, {})) {
    if (kept_.unreported.knows(inode, InodeUse::kChange)) {
      kept_.recalls.recall_again(inode);
    } else {
      writing_.insert(inode);
    }
  }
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
  const auto known = owners_.find(session);
  if (known == owners_.end() && !core_.machine().session(session)) return {};
  if (known != owners_.end() && connection.id() < known->second.connection)
    return Error(ErrorCode::kUnavailable, "session " + to_string(session) + " now uses another connection");
  kept_.lapses.heard(session);
  if (known != owners_.end() && connection.id() == known->second.connection) return {};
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

Task<Result<void>> Sessions::wait_known(SessionId session, InodeId inode, InodeUse use, TimePoint deadline) {
  Result<void> able;
  if (!has_said(session)) able = co_await wait_said(session, deadline);
  if (able && !kept_.unreported.knows(inode, use)) able = co_await kept_.unreported.wait_known(inode, use, deadline);
  if (able) able = check(session);
  co_return able;
}

// Lets the session lapse from now on. If this fails, the next renewal tries again. The sessions of commands and mirrors
// never lapse: they begin again after a silence, and an old session would only delay snapshots and `mirror forget`.
Task<void> Sessions::log_owner(SessionId session) {
  const auto known = owners_.find(session);
  const Result<SessionRecord> record = core_.machine().session(session);
  if (known == owners_.end() || !record || !record->mountpoint.starts_with('/')) co_return;
  const Owner& now = known->second;
  SessionOwner owner{.certificate = now.certificate, .peer = now.peer, .role = std::to_underlying(now.role)};
  const std::optional<SessionOwner>& old = record->owner;
  if (old && old->certificate == owner.certificate && old->host() == owner.host() && old->role == owner.role) co_return;
  if (!old && kept_.lapses.grace_ms() == 0) co_return;
  (void)co_await core_.propose(SetSessionOwner{.session = session, .owner = std::move(owner)}, true);
  kept_.lapses.follow(session);
}

// Never 0, like Recalls::grant_time().
uint32_t Sessions::grant_time(SessionId session) {
  return kept_.lapses.may_get_time(session) ? kept_.recalls.grant_time(session) : 1;
}

Task<Result<OpenSessionReply>> Sessions::open(OpenSessionRequest request,
                                              std::shared_ptr<const RpcConnection> connection) {
  const std::string who = " host=" + quoted(request.host) + " mountpoint=" + quoted(request.mountpoint);
  const LogLevel level = request.mountpoint.empty() ? LogLevel::kDebug : LogLevel::kInfo;  // a command
  OpenSession command{.host = std::move(request.host),
                      .mountpoint = std::move(request.mountpoint),
                      .program = std::move(request.program)};
  if (core_.machine().counters().sessions >= kSessionsMax && !kept_.lapses.silent().empty())
    kept_.lapses.need(*kept_.lapses.silent().begin(), "the cluster had too many sessions");
  Result<OpenSessionReply> reply = co_await core_.propose_for<OpenSessionReply>(std::move(command));
  if (!reply) co_return reply;
  kept_.footprints.begin_session(reply->session);
  (void)arrived(reply->session, *connection);
  reply->duration_ms = kept_.recalls.grant_time(reply->session);
  co_await log_owner(reply->session);
  if (const Result<void> alive = check(reply->session); !alive) co_return alive.error();
  reply->lapses = kept_.lapses.may_lapse(reply->session);
  kept_.nearness.set_session(reply->session, request.place);
  reply->term = core_.term();
  reply->now = core_.world().clock().wall().ns;
  reply->cluster = core_.cluster();
  reply->takes_journals = true;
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
  bool claims = !has_said(request.session) && request.known_term == core_.term();
  // Do this before waiting: files that the client closes in the meantime must be closed after it.
  if (claims) {
    kept_.open_files.reclaim(request.session, request.open_inodes);
  }
  const Result<void> renewed = co_await log_renewal(request.session);
  if (!renewed) co_return renewed.error();
  if (claims && !request.unanswered.empty()) {
    Result<void> counted = co_await count_created(request.session, std::move(request.unanswered));
    if (!counted) co_return counted.error();
  }
  co_await log_owner(request.session);
  known = check(request.session);  // it may have been ended in the meantime
  if (!known) co_return known.error();
  // A dead process cannot cancel its waits for locks, which would look like parts of deadlocks. The new one asks again.
  if (request.restarts.count > restarts_.of(request.session).count) kept_.locks.drop_waits(request.session);
  restarts_.hear(request.session, std::move(request.restarts));
  bool unclaimed = !has_said(request.session);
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
      if (!held.writing) continue;
      kept_.recalls.keep_page_slot(request.session, held.inode);
      writing_.insert(held.inode);
    }
    unclaimed = request.more;
    if (!unclaimed) has_claimed(request.session);
  }
  if (!unclaimed) co_await kept_.lapses.resume(request.session);
  known = check(request.session);
  if (!known) co_return known.error();
  if (request.writes_back) kept_.recalls.allow_more_time(request.session);
  co_return RenewSessionReply{.term = kept_.leases.term(),
                              .duration_ms = grant_time(request.session),
                              .now = core_.world().clock().wall().ns,
                              .reclaim = unclaimed,
                              .takes_journals = true,
                              .watched = activity_.renewed(request.session, request.load),
                              .has_cold_data = has_cold_data(core_.machine()),
                              .lapses = kept_.lapses.may_lapse(request.session)};
}

// The previous leader created these files, but stopped before it could answer. Their creator will repeat the requests.
Task<Result<void>> Sessions::count_created(SessionId session, std::vector<uint64_t> unanswered) {
  auto ask = [session, sequences = std::move(unanswered)](Machine& machine, ReadMode mode) {
    return machine.created(session, sequences, mode);
  };
  Result<std::vector<InodeId>> created = co_await core_.read(std::move(ask));
  if (!created) co_return created.error();
  // A session that has reported everything may also have closed some of these files since.
  if (!has_said(session)) kept_.open_files.reclaim(session, *created);
  co_return Result<void>();
}

// A mount that waits for the log is not silent, however long that takes.
Task<Result<void>> Sessions::log_renewal(SessionId session) {
  Promise<void> promise(core_.world().executor());
  Future<void> future = promise.future();
  renewals_.push_back({session, std::move(promise)});
  const auto unlogged = unlogged_.emplace(session, core_.world().clock().now());
  if (!std::exchange(renewing_, true)) tasks_.spawn(renew_batches());
  const Result<void> renewed = co_await std::move(future);
  if (waits_for_log(session)) {
    kept_.recalls.allow_more_time(session);
    kept_.lapses.heard(session);
  }
  unlogged_.erase(unlogged);
  co_return renewed;
}

// The mount's renewals show how slow the log is. It needs the log for its commits, too, before it can answer a recall.
bool Sessions::waits_for_log(SessionId session) const {
  const auto oldest = unlogged_.lower_bound(session);
  if (oldest == unlogged_.end() || oldest->first != session) return false;
  return core_.world().clock().now() - oldest->second > core_.machine().cluster().session_ms * 1ms / kSlowLogShare;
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
    if (pause >= kGatherMin && kept_.unreported.only_lapsed())
      (void)co_await tasks_.sleep_for(std::min(pause, kGatherMax));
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
