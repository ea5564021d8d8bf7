#include "fs/client/write/write_back.h"

namespace cairn {

void WriteBack::plan() {
  if (planned_) return;
  const TimePoint now = tasks_.clock().now();
  if (next_due_ <= now) next_due_ = now + kWriteBackDelay;
  plan_after(next_due_ - now);
}

void WriteBack::plan_after(Duration delay) {
  if (std::exchange(planned_, true)) return;
  tasks_.spawn(run(delay));
}

Task<void> WriteBack::run(Duration delay) {
  for (;;) {
    Result<void> slept = co_await tasks_.sleep_for(delay);
    planned_ = false;
    if (!slept) co_return;
    Result<void> synced = co_await sync_();
    if (synced || !pending_.uncommitted() || planned_) co_return;
    planned_ = true;
    delay = kWriteBackRetry;
  }
}

void WriteBack::hurry() {
  if (!std::exchange(hurrying_, true)) tasks_.spawn(sync_now());
}

// The planned attempt follows in any case.
Task<void> WriteBack::sync_now() {
  (void)co_await sync_();
  hurrying_ = false;
}

Task<void> WriteBack::sync_closed() {
  Result<void> slept = co_await tasks_.sleep_for(kCloseBeat - tasks_.clock().now().time_since_epoch() % kCloseBeat);
  if (!slept) co_return;
  Result<void> synced = co_await sync_();
  if (!synced && pending_.uncommitted()) plan_after(kWriteBackRetry);
}

}  // namespace cairn
