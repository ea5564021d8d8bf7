#include "master/sessions/lapses.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kCatchUpWait = std::chrono::seconds(1);  // per renewal; well below the time of a request
constexpr uint64_t kBackgroundPatienceMs = 5 * 60'000;      // see Urgency::kCanWait

// A renewal grants less than the session time while a recall is unanswered. That must not shorten the allowed silence.
bool has_missed_renewals(MasterCore& core, SessionId session) {
  const Result<SessionRecord> record = core.machine().session(session);
  return record && core.log_time_ms() >= record->renewed_ms + core.machine().cluster().session_ms;
}
}  // namespace

Lapses::Lapses(MasterCore& core, LeaseTable& table, Recalls& recalls, Duration grace)
    : core_(core),
      table_(table),
      recalls_(recalls),
      grace_(grace),
      left_silence_(core.world().executor()),
      lapsed_(core.world().metrics().counter("cairn_master_sessions_lapsed_total",
                                             "Sessions whose time ran out, and that kept what they hold.")),
      silent_count_(core.world().metrics().gauge("cairn_master_sessions_silent",
                                                 "Sessions that have lapsed, and whose mounts have not returned.")),
      tasks_(core.world().executor(), core.world().clock()) {}

Lapses::~Lapses() {
  silent_count_.set(0);
}

void Lapses::start(Hooks hooks) {
  hooks_ = std::move(hooks);
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (entry.session.ended) continue;
    follow(entry.id);
    if (!entry.session.lapsed) continue;
    recalls_.lapse(entry.id);
    silent_.insert(entry.id);
  }
}

void Lapses::follow(SessionId session) {
  const Result<SessionRecord> record = core_.machine().session(session);
  if (!record || !record->owner) return;
  std::string& mount = states_[session].mount;
  if (!mount.empty()) return;
  mount = record->owner->certificate + '\n' + record->owner->host() + '\n' + record->host + '\n' + record->mountpoint;
  newest_[mount] = std::max(newest_[mount], session);
}

void Lapses::forget(SessionId session) {
  if (const State* state = find(session)) {
    if (const auto newest = newest_.find(state->mount); newest != newest_.end() && newest->second == session)
      newest_.erase(newest);
  }
  states_.erase(session);
  if (silent_.erase(session) > 0) left_silence_.notify_all();
}

Lapses::State* Lapses::find(SessionId session) {
  const auto found = states_.find(session);
  return found == states_.end() ? nullptr : &found->second;
}

Duration Lapses::session_time() const {
  return std::chrono::milliseconds(core_.machine().cluster().session_ms);
}

uint64_t Lapses::grace_ms() const {
  return static_cast<uint64_t>(grace_ / 1ms);
}

// ---------------------------------------------------------------- falling silent

void Lapses::heard(SessionId session) {
  State* state = find(session);
  if (!state) return;
  state->heard_at = now();
  if (silent_.erase(session) == 0) return;
  state->in_vain = {};
  returned_at_ = now();
  left_silence_.notify_all();
}

// A mount renews its session about three times per session time.
TimePoint Lapses::quiet_since() const {
  return now() - session_time() / 2;
}

void Lapses::look() {
  const TimePoint quiet = quiet_since();
  std::vector<SessionId> sessions;
  for (const auto& [session, state] : states_) {
    if (state.heard_at <= quiet && !state.logging && !hooks_.waits_for_log(session)) sessions.push_back(session);
  }
  for (const SessionId session : sessions) {
    if (has_lapsed(session)) {
      fall_silent(session);
    } else if (may_lapse(session) && recalls_.time_is_over(session) && has_missed_renewals(core_, session)) {
      tasks_.spawn(lapse(session));
    }
  }
  silent_count_.set(static_cast<double>(silent_.size()));
}

void Lapses::fall_silent(SessionId session) {
  if (silent_.insert(session).second) hooks_.fell_silent(session);
  if (const InodeId inode = recalls_.awaited_from(session)) need_inode(session, inode);
  const auto newest = newest_.find(states_.at(session).mount);
  if (newest != newest_.end() && newest->second > session) need(session, "the machine has mounted there again");
}

// Changes pass the session's leases only after the entry is applied. So every later leader knows that they are void.
Task<void> Lapses::lapse(SessionId session) {
  State* state = find(session);
  if (!state || state->logging || !recalls_.time_is_over(session)) co_return;
  state->logging = true;
  const Result<ReplyBody> logged = co_await core_.propose(SetLapsed{.session = session, .lapsed = true}, true);
  state = find(session);
  if (!state) co_return;
  state->logging = false;
  if (!logged) co_return;  // look() tries again
  log_warning("master.session_lapsed", "session={}", session);
  lapsed_.add();
  recalls_.lapse(session);
  if (state->heard_at <= quiet_since()) fall_silent(session);
}

Task<bool> Lapses::lapse_instead_of_ending(SessionId session) {
  if (!may_lapse(session) || has_lapsed(session)) co_return false;
  if (states_.at(session).logging || !recalls_.time_is_over(session)) co_return true;  // Recalls asks again
  co_await lapse(session);
  co_return true;
}

// ---------------------------------------------------------------- returning

// Returns whether all deferred recalls are answered. A mount that renews, but ignores one, would never get time.
Task<bool> Lapses::catch_up(SessionId session) {
  const auto oldest_recall = [&] {
    const std::vector<Recall> pending = table_.pending_of(session, 0, 1);
    return pending.empty() ? 0 : pending.front().sequence;
  };
  const uint64_t before = oldest_recall();
  co_await recalls_.ask_deferred(session, now() + kCatchUpWait);
  State* state = find(session);
  if (!state || table_.deferred_of(session) == 0) co_return state != nullptr;
  state->in_vain = oldest_recall() == before ? state->in_vain + kCatchUpWait : Duration();
  if (state->in_vain >= session_time()) co_await end(session, "it returned, but did not answer its recalls");
  co_return false;
}

Task<void> Lapses::resume(SessionId session) {
  if (has_lapsed(session)) {
    const bool answered = co_await catch_up(session);
    if (!answered) co_return;
  }
  State* state = find(session);
  const Result<SessionRecord> record = core_.machine().session(session);
  if (!state || state->logging || !record || !record->lapsed || table_.deferred_of(session) > 0) co_return;
  // First, so that no change passes a lease that the session will trust.
  table_.resume(session);
  if (silent_.erase(session) > 0) left_silence_.notify_all();
  state->logging = true;
  const Result<ReplyBody> logged = co_await core_.propose(SetLapsed{.session = session, .lapsed = false}, true);
  if (State* still = find(session)) still->logging = false;
  if (logged) log_info("master.session_resumed", "session={}", session);
}

bool Lapses::may_get_time(SessionId session) const {
  const auto state = states_.find(session);
  if (state == states_.end()) return true;
  const Result<SessionRecord> record = core_.machine().session(session);
  return record && !record->lapsed && !state->second.logging && !has_lapsed(session);
}

// ---------------------------------------------------------------- needs

void Lapses::need(SessionId holder, const std::string& reason, Urgency urgency) {
  if (!is_silent(holder)) return;
  const Result<SessionRecord> record = core_.machine().session(holder);
  if (!record || (urgency == Urgency::kCanWait && core_.log_time_ms() < record->renewed_ms + kBackgroundPatienceMs))
    return;
  if (!std::exchange(states_.at(holder).needed, true)) tasks_.spawn(end_when_due(holder, reason));
}

void Lapses::need_inode(SessionId holder, InodeId inode) {
  if (is_silent(holder)) need(holder, "it held inode " + to_string(inode) + ", which was needed");
}

Result<void> Lapses::need_for_snapshot(SessionId holder, Urgency urgency) {
  need(holder, "a snapshot or a quota needed its changes", urgency);
  if (!is_silent(holder) || states_.at(holder).needed) return {};
  return Error(ErrorCode::kOverload, "the mount " + mount_name(core_.machine(), holder) +
                                         " was writing there, and is silent; its session ends after five minutes");
}

Task<void> Lapses::end_when_due(SessionId holder, std::string reason) {
  if (returned_at_ > now() - session_time()) (void)co_await tasks_.sleep_until(returned_at_ + session_time());
  while (is_silent(holder) && now() < recalls_.no_fence_before())  // its mount may be waiting for a handshake
    (void)co_await tasks_.sleep_until(recalls_.no_fence_before());
  if (is_silent(holder)) co_await end(holder, std::move(reason));
  if (State* state = find(holder)) state->needed = false;
}

Task<void> Lapses::end(SessionId session, std::string reason) {
  const std::string mount = mount_name(core_.machine(), session);
  const Result<void> ended = co_await hooks_.end(session);
  if (!ended) co_return;  // the need is repeated
  log_warning("master.session_needed", "session={} reason={}", session, quoted(reason));
  hooks_.record_event("the session of the silent mount " + mount + " was ended, because " + reason);
}

Task<Result<void>> Lapses::wait_gone(SessionId holder, std::string reason, TimePoint deadline) {
  while (is_silent(holder)) {
    if (now() >= deadline) co_return Error(ErrorCode::kOverload, "a silent mount may still return");
    need(holder, reason);
    (void)co_await left_silence_.wait_until(core_.world().clock(), std::min(deadline, now() + kCatchUpWait));
  }
  co_return Result<void>();
}

}  // namespace cairn
