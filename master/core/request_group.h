// RequestGroup lets a caller await a task whose objects may be destroyed first. Destroying the group destroys the tasks
// that are still running, and their callers continue without a value. Unlike a TaskGroup, it adds no turn of the loop.
//
// Loop thread only. Declare it after everything that its tasks use. One of its own tasks must not destroy it.
#pragma once

#include <coroutine>
#include <memory>
#include <optional>
#include <utility>

#include <boost/intrusive/list.hpp>

#include "common/runtime/executor.h"
#include "common/runtime/task.h"

namespace cairn {

class RequestGroup {
  // Lives in the caller's frame, and leaves the list when it is destroyed.
  struct Running : boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
    Running() = default;
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;
    virtual ~Running() = default;
    virtual void destroy_task() = 0;

    std::coroutine_handle<> caller;
    // Set when the task was destroyed. If it has expired before the caller is resumed, the caller was destroyed, too.
    std::shared_ptr<std::coroutine_handle<>> abandoned;
  };

 public:
  explicit RequestGroup(Executor& executor) : executor_(executor) {}
  ~RequestGroup();
  RequestGroup(const RequestGroup&) = delete;
  RequestGroup& operator=(const RequestGroup&) = delete;

  template <class T>
  class [[nodiscard]] Awaiter : Running {
   public:
    Awaiter(RequestGroup& group, Task<T> task) : group_(group), task_(std::move(task)) {}
    bool await_ready() noexcept {
      group_.running_.push_back(*this);
      return std::move(task_).operator co_await().await_ready();
    }
    void await_suspend(std::coroutine_handle<> waiter) noexcept {
      caller = waiter;
      std::move(task_).operator co_await().await_suspend(waiter);
    }
    auto await_resume() {
      if constexpr (!std::is_void_v<T>)
        return abandoned ? std::nullopt : std::optional<T>(std::move(task_).operator co_await().await_resume());
    }

   private:
    void destroy_task() override { task_ = {}; }

    RequestGroup& group_;
    Task<T> task_;
  };
  // Usage: `std::optional<T> value = co_await group.run(task);`. Afterwards, the group may no longer exist.
  template <class T>
  Awaiter<T> run(Task<T> task) {
    return Awaiter<T>(*this, std::move(task));
  }

 private:
  Executor& executor_;
  boost::intrusive::list<Running, boost::intrusive::constant_time_size<false>> running_;  // the oldest first
};

}  // namespace cairn
