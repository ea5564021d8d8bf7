// Lets a task of a test wait in simulated time.
#pragma once

#include "common/runtime/future.h"
#include "common/runtime/world.h"

namespace cairn {

inline Task<void> sleep_on(World& world, Duration duration) {
  Promise<void> promise(world.executor());
  const Clock::TimerId timer = world.clock().call_at(world.clock().now() + duration, [&promise] { promise.set({}); });
  const Result<void> slept = co_await promise.future();
  if (!slept) world.clock().cancel(timer);
}

}  // namespace cairn
