#include "master/trees/freezer.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kFreezeMax = std::chrono::seconds(1);  // per round of the first attempt; doubled for the next
constexpr Duration kFreezeAgain = std::chrono::milliseconds(100);
constexpr Duration kThawWait = std::chrono::milliseconds(100);
constexpr Duration kAnnounceWait = std::chrono::seconds(1);
constexpr int kFreezeRoundsMax = 3;
}  // namespace

Freezer::Freezer(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Orders& orders)
    : core_(core),
      writers_(kept.writers),
      lapses_(kept.lapses),
      sessions_(sessions),
      orders_(orders),
      search_(core, kept, chunks),
      turns_(core.world().executor()),
      pauses_(core.world().metrics().histogram("cairn_master_freeze_seconds",
                                               "Time for which mounts were frozen for a snapshot or a quota.",
                                               latency_bounds_seconds())),
      never_(core.world().executor()) {}

void Freezer::Turn::end() {
  if (frozen_) std::exchange(frozen_, nullptr)->thaw();
  permit_ = {};
}

std::set<SessionId> Freezer::mounts() const {
  std::set<SessionId> found;
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (!entry.session.ended && !entry.session.mountpoint.empty()) found.insert(entry.id);
  }
  return found;
}

Task<Result<std::set<SessionId>>> Freezer::find_writers(TreeScope scope, std::set<SessionId> known) {
  Result<std::set<SessionId>> found = mounts();
  std::erase_if(*found, [&](SessionId session) { return known.contains(session); });
  std::set<SessionId> silent;
  for (const SessionId session : scope.is_everything() ? lapses_.silent() : std::set<SessionId>())
    silent.insert(found->extract(session));
  if (!silent.empty()) {
    const Result<std::set<SessionId>> writers = co_await search_.find(scope.for_silent_mounts(), silent);
    if (!writers) co_return writers;
    // A mount that has returned meanwhile is an ordinary one.
    std::erase_if(silent, [&](SessionId session) { return lapses_.is_silent(session) && !writers->contains(session); });
  }
  found = co_await search_.find(std::move(scope), std::move(*found));
  if (found) found->merge(silent);
  co_return found;
}

Task<void> Freezer::pause() {
  (void)co_await never_.wait_until(core_.world().clock(), now() + kFreezeAgain);
}

// A dead mount's files get their final size when its chunks are recovered. A snapshot must include that, because the
// mount may have confirmed the data.
Task<Result<void>> Freezer::wait_recovered(TreeScope scope, TimePoint deadline) {
  for (;;) {
    const Result<bool> waits = co_await search_.awaits_recovery(scope, false);
    if (!waits) co_return waits.error();
    if (!*waits) co_return Result<void>();
    if (now() >= deadline)
      co_return Error(ErrorCode::kOverload, "the files of a mount that has died are still being recovered");
    co_await pause();
  }
}

Task<Result<void>> Freezer::check_all_recovered(TreeScope scope) {
  const Result<bool> waits = co_await search_.awaits_recovery(std::move(scope), true);
  if (!waits) co_return waits.error();
  if (!*waits) co_return Result<void>();
  co_return Error(ErrorCode::kBusy,
                  "the files of a mount that has died cannot be recovered while chunkservers are down");
}

Task<Result<void>> Freezer::take(Turn& turn, TimePoint deadline) {
  Result<Semaphore::Permit> permit = co_await turns_.acquire_until(1, core_.world().clock(), deadline);
  if (!permit) co_return Error(ErrorCode::kOverload, "other snapshots are still being made");
  turn.permit_ = std::move(*permit);
  co_return Result<void>();
}

// Only a search after Writers::close() is final. It finds further mounts if they have begun to write in the scope, or
// if their files were moved into it.
Task<Result<void>> Freezer::freeze_in_turn(Turn& turn, TreeScope scope, std::set<SessionId> writers, Duration pause_max,
                                           TimePoint deadline) {
  turn.frozen_ = this;
  frozen_at_ = now();
  for (int round = 0; round < kFreezeRoundsMax; ++round) {
    frozen_.insert(writers.begin(), writers.end());
    writers_.admit(writers);
    orders_.freeze(writers);
    Result<void> done = co_await orders_.wait_done(writers, std::min(deadline, now() + pause_max));
    if (done) done = co_await writers_.close(scope, deadline);
    if (!done) co_return done;
    turn.sessions_below_ = core_.machine().counters().next_session;
    Result<std::set<SessionId>> further = co_await find_writers(scope, frozen_);
    if (!further) co_return further.error();
    writers = std::move(*further);
    if (!writers.empty()) continue;
    // A mount may have ended instead of freezing. Its recovery is not waited for while the others are frozen.
    done = co_await wait_recovered(scope, now());
    co_return done;
  }
  co_return Error(ErrorCode::kOverload, "files that other mounts write are being moved into the directory");
}

Task<Result<void>> Freezer::try_freeze(Turn& turn, TreeScope scope, Urgency urgency, Duration pause_max,
                                       TimePoint deadline) {
  const std::set<SessionId> were_silent = lapses_.silent();
  const Result<std::set<SessionId>> writers = co_await find_writers(scope, {});
  if (!writers) co_return writers.error();
  orders_.flush(*writers);
  const auto may_wait = [&](SessionId writer) -> Result<void> {
    if (scope.is_everything() && lapses_.is_silent(writer) && !were_silent.contains(writer))  // search again
      return Error(ErrorCode::kOverload, "the mount " + orders_.name_of(writer) + " has just fallen silent");
    const Result<void> waits = lapses_.need_for_snapshot(writer, urgency);
    turn.is_put_off_ = !waits;
    return waits;
  };
  Result<void> done = co_await orders_.wait_done(*writers, deadline, may_wait);
  if (done) done = co_await wait_recovered(scope, deadline);
  if (done) done = co_await take(turn, deadline);
  if (!done) co_return done;
  // The previous turn may just have thawed them. Without this, they would stay frozen while callers are waiting.
  (void)co_await orders_.wait_done(*writers, std::min(deadline, now() + kThawWait));
  done = co_await freeze_in_turn(turn, scope, *writers, pause_max, deadline);
  co_return done;
}

Task<Result<void>> Freezer::freeze(Turn& turn, TreeScope scope, Urgency urgency, TimePoint deadline) {
  for (Duration pause_max = kFreezeMax;; pause_max = 2 * kFreezeMax) {
    const Result<void> frozen = co_await try_freeze(turn, scope, urgency, pause_max, deadline);
    if (!frozen) turn.end();
    if (!frozen.failed_with(ErrorCode::kOverload)) co_return frozen;
    co_await pause();
    if (turn.is_put_off_ || now() + kFreezeAgain >= deadline) co_return frozen;
  }
}

void Freezer::thaw() {
  pauses_.observe(std::chrono::duration<double>(now() - frozen_at_).count());
  orders_.thaw(std::exchange(frozen_, {}));
  writers_.open();
}

// Another mount must ask for a lease before it writes in the scope, and the rules are already on their way to it.
Task<void> Freezer::announce(TreeScope scope) {
  const TimePoint deadline = now() + kAnnounceWait;
  orders_.announce();
  std::set<SessionId> all;
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (sessions_.may_hold(entry.id) && !lapses_.is_silent(entry.id)) all.insert(entry.id);
  }
  Result<std::set<SessionId>> writers = all;
  if (sessions_.unreported().only_lapsed()) writers = co_await search_.find(std::move(scope), all);
  (void)co_await orders_.wait_done(writers ? *writers : all, deadline);
}

}  // namespace cairn
