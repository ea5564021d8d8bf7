// Lets a test start a call as a task of its own, and look at the result later.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "common/runtime/task.h"

namespace cairn {

// The task and the test share `result`, because either may end first.
template <class T>
Task<void> keep_result(Task<T> call, std::shared_ptr<std::optional<T>> result) {
  T value = co_await std::move(call);
  result->emplace(std::move(value));
}

}  // namespace cairn
