#include "master/sessions/unreported.h"

#include <algorithm>

#include "common/runtime/causes.h"

namespace cairn {

void Unreported::start() {
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (entry.session.ended) continue;
    all_.insert(entry.id);
    if (entry.session.keeps_journal) journals_.insert(entry.id);
  }
}

void Unreported::erase(SessionId session) {
  journals_.erase(session);
  if (all_.erase(session) > 0) news_.notify_all();
}

bool Unreported::only_lapsed() const {
  return std::ranges::all_of(all_, [this](SessionId session) { return lapses_.has_lapsed(session); });
}

Task<Result<void>> Unreported::wait_empty(TimePoint deadline, Urgency urgency) {
  return wait_none(&all_, deadline, urgency);
}

Task<Result<void>> Unreported::wait_journals_known(TimePoint deadline) {
  return wait_none(&journals_, deadline, Urgency::kNow);
}

Task<Result<void>> Unreported::wait_none(const std::set<SessionId>* missing, TimePoint deadline, Urgency urgency) {
  Result<void> waited;
  while (waited && !missing->empty()) {
    for (const SessionId silent : lapses_.silent()) {
      if (missing->contains(silent)) lapses_.need(silent, "a new leader had to know what it holds", urgency);
    }
    waited = co_await wait_news(deadline);
  }
  co_return waited;
}

Task<Result<void>> Unreported::wait_only_lapsed(TimePoint deadline) {
  Result<void> waited;
  while (waited && !only_lapsed())
    waited = co_await wait_news(deadline);
  co_return waited;
}

Task<Result<void>> Unreported::wait_for(SessionId session, TimePoint deadline) {
  while (contains(session)) {
    const Result<void> waited = co_await news_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kOverload, "the session has not reported its leases and open files yet");
  }
  co_return Result<void>();
}

Task<Result<void>> Unreported::wait_news(TimePoint deadline) {
  const NamedWait wait(core_.world().executor().causes(), core_.world().clock());
  const Result<void> waited = co_await news_.wait_until(core_.world().clock(), deadline);
  wait.end(WaitKind::kReclaim);
  if (!waited) co_return Error(ErrorCode::kOverload, "some sessions have not reported their open files yet");
  co_return Result<void>();
}

}  // namespace cairn
