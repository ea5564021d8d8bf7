// Shortages: a call of Disk or File has failed because the process lacks descriptors or memory. That says nothing about
// the disk or its data, and the call may be repeated (docs/decisions/052-shortages.md).
//
// despite_shortage() runs on the event loop. The executor and the clock must outlive its task.
#pragma once

#include <chrono>
#include <type_traits>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/sync.h"
#include "common/runtime/task.h"

namespace cairn {

inline constexpr Duration kShortagePause = std::chrono::milliseconds(100);
// For work that cannot be refused. Its store then fails and is reopened, which also frees the store's descriptors.
inline constexpr Duration kShortageWait = std::chrono::minutes(2);

inline bool is_shortage(const Error& error) {
  return error.code == ErrorCode::kOverload;
}
template <class T>
bool is_shortage(const Result<T>& result) {
  return !result && is_shortage(result.error());
}

// Awaits `attempt()`, and repeats that during a shortage, for at most kShortageWait.
template <class F>
std::invoke_result_t<F&> despite_shortage(Executor& executor, Clock& clock, F attempt) {
  for (const TimePoint give_up = clock.now() + kShortageWait;;) {
    auto result = co_await attempt();
    if (!is_shortage(result) || clock.now() >= give_up) co_return result;
    Condition pause(executor);
    (void)co_await pause.wait_until(clock, clock.now() + kShortagePause);
  }
}

}  // namespace cairn
