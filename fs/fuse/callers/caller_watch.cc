#include "fs/fuse/callers/caller_watch.h"

namespace cairn {

namespace {
constexpr Duration kLookAtCallers = std::chrono::milliseconds(50);
// A caller that handles the signal would see an EINTR that no local disk returns. It is released only after a time that
// no request takes in a healthy cluster.
constexpr Duration kStopSignalsAfter = std::chrono::seconds(5);
constexpr Duration kLookAtAllCallers = std::chrono::seconds(1);  // there may be thousands
}  // namespace

CallerWatch::CallerWatch(RequestGate& gate, const CallerInfo& callers, TaskGroup& tasks)
    : gate_(gate), callers_(callers), tasks_(tasks) {
  gate_.when_doubtful([this] {
    if (watching_ || tasks_.stop_requested()) return;
    watching_ = true;
    tasks_.spawn(watch());
  });
}

Task<void> CallerWatch::look_for_signals(const FileSystem* file_system) {
  for (;;) {
    const TimePoint before = tasks_.clock().now();
    const Result<void> slept = co_await tasks_.sleep_for(kLookAtAllCallers);
    if (!slept) co_return;
    if (!gate_.full() && !file_system->waits_for_servers() && !file_system->masters_are_away()) continue;
    for (const Reply* reply : gate_.waiting_since(before)) {
      if (callers_.fate(reply->caller()) == Fate::kIsBeingKilled) gate_.interrupted(reply->number());
    }
  }
}

// A rate limit must cause no error. So the Throttle releases such a call, and its time begins then.
bool CallerWatch::must_be_let_go(const Reply& reply) const {
  if (reply.is_limited()) return false;
  if (reply.may_end() && callers_.is_ending(reply.caller())) return true;
  if (!reply.interrupted()) return false;
  const CallerState state = callers_.state(reply.caller());
  if (state == CallerState::kAskedToStop)
    return tasks_.clock().now() - reply.started() - reply.time_limited() >= kStopSignalsAfter;
  return state == CallerState::kKilled;
}

Task<void> CallerWatch::watch() {
  while (!gate_.doubtful().empty()) {
    // Most requests are answered before the first check.
    Result<void> slept = co_await tasks_.sleep_for(kLookAtCallers);
    if (!slept) break;
    for (Reply* reply : gate_.doubtful()) {
      if (must_be_let_go(*reply)) reply->give_up();
    }
  }
  watching_ = false;
}

}  // namespace cairn
