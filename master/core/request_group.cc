#include "master/core/request_group.h"

#include <ranges>

namespace cairn {

// Destroys the newest task first, like a TaskGroup. The callers continue later, in their original order.
RequestGroup::~RequestGroup() {
  for (Running& running : std::views::reverse(running_))
    running.destroy_task();
  for (Running& running : running_) {
    running.abandoned = std::make_shared<std::coroutine_handle<>>(running.caller);
    executor_.post([abandoned = std::weak_ptr(running.abandoned)] {
      if (const auto caller = abandoned.lock()) caller->resume();
    });
  }
}

}  // namespace cairn
