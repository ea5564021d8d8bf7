#include "master/sessions/writers.h"

#include "common/runtime/causes.h"

namespace cairn {

void Writers::Leave::operator()(Writers* writers) const {
  const auto found = writers->under_way_.find(session);
  if (--found->second == 0) writers->under_way_.erase(found);
  if (--writers->by_round_.at(round) > 0) return;
  writers->by_round_.erase(round);
  if (round < writers->round_) writers->round_ended_.notify_all();
}

Task<Result<Writers::Ticket>> Writers::enter(SessionId session, TimePoint deadline) {
  while (closed_ && !members_.contains(session)) {
    const NamedWait wait(core_.world().executor().causes(), core_.world().clock());
    const Result<void> released = co_await released_.wait_until(core_.world().clock(), deadline);
    wait.end(WaitKind::kFreeze);
    if (!released) co_return Error(ErrorCode::kOverload, "a snapshot is being made");
  }
  ++under_way_[session];
  ++by_round_[round_];
  if (watching_) members_.insert(session);
  co_return Ticket(this, Leave{session, round_});
}

Task<Result<void>> Writers::wait_for_earlier(TimePoint deadline) {
  const uint64_t last = round_++;
  while (!by_round_.empty() && by_round_.begin()->first <= last) {
    const Result<void> ended = co_await round_ended_.wait_until(core_.world().clock(), deadline);
    if (!ended) co_return Error(ErrorCode::kOverload, "earlier changes are still under way");
  }
  co_return Result<void>();
}

void Writers::watch() {
  release();
  watching_ = true;
  for (const auto& [session, requests] : under_way_)
    members_.insert(session);
}

void Writers::release() {
  watching_ = closed_ = false;
  members_.clear();
  released_.notify_all();
}

}  // namespace cairn
