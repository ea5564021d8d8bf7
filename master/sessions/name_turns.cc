#include "master/sessions/name_turns.h"

#include <chrono>
#include <utility>

namespace cairn {

uint64_t NameTurns::now_ms() const {
  return static_cast<uint64_t>(core_.world().clock().now().time_since_epoch() / std::chrono::milliseconds(1));
}

void NameTurns::began(InodeId directory, Duration handover) {
  turns_.began(directory, now_ms(), static_cast<uint64_t>(handover / std::chrono::milliseconds(1)));
  recent_.follow(directory, now_ms());
}

Task<void> NameTurns::wait_over(InodeId directory, TimePoint deadline) {
  for (;;) {
    const uint64_t ends_ms = turns_.ends_ms(directory);
    const TimePoint now = core_.world().clock().now();
    if (now_ms() >= ends_ms || now >= deadline) co_return;
    (void)co_await turn_over_.wait_until(core_.world().clock(), now + std::chrono::milliseconds(ends_ms - now_ms()));
  }
}

void NameTurns::done(Changes changes, const std::function<const Attributes*(InodeId)>& after) {
  for (RecentNames::Change& change : changes) {
    const Attributes* directory = after(change.directory);
    if (!directory) continue;
    turns_.used(change.directory, change.names.size(), now_ms());
    recent_.done(std::move(change), directory->change, now_ms());
  }
}

void NameTurns::expire() {
  turns_.expire(now_ms());
  recent_.expire(now_ms());
}

}  // namespace cairn
