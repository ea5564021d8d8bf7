// Lets blocking code call the coroutines of fs/admin.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "common/runtime/real_world.h"

namespace cairn {

template <class T>
Task<int> store_value(Task<T> task, std::optional<T>& stored) {
  T value = co_await std::move(task);
  stored.emplace(std::move(value));
  co_return 0;
}

// Like RealWorld::run(), for a task with any value.
template <class T>
T run_task(RealWorld& world, Task<T> task) {
  std::optional<T> value;
  world.run(store_value(std::move(task), value));
  return std::move(*value);
}

// Runs the task `body(world, arguments...)` to its end on a new event loop, and returns its value.
template <class Body, class... Arguments>
auto run_on_loop(Body body, const Arguments&... arguments) {
  std::unique_ptr<RealWorld> world = RealWorld::make({});
  return run_task(*world, body(*world, arguments...));
}

}  // namespace cairn
