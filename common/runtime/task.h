// Task<T>: a lazy coroutine with one owner. It starts when it is awaited, or spawned in a TaskGroup (task_group.h), and
// runs on the loop that resumes it. Its value goes to the coroutine that awaits it.
//
// Destroying an unfinished Task destroys its frame, and with it every Task that it awaits. This is how the simulator
// crashes a process. It is safe with the awaitables of the runtime, which forget a waiter whose frame is destroyed.
//
// An exception that leaves a coroutine is a bug, and stops the process. The codec and the runtime catch the exceptions
// of libraries.
//
// This header does not include Asio, so that files with coroutines compile fast.
#pragma once

#include <coroutine>
#include <exception>
#include <optional>
#include <utility>

#include "common/base/check.h"

namespace cairn {

template <class T>
class [[nodiscard]] Task;

namespace task_detail {

// Not inlined. A compiler that sees the whole life of a frame puts it inside the caller's frame. Each call would then
// allocate the frames of all its rare paths: up to 29 KiB, which is too large for the allocator's thread cache.
[[gnu::noinline]] inline void destroy_frame(std::coroutine_handle<> frame) noexcept {
  frame.destroy();
}

struct FinalAwaiter {
  bool await_ready() const noexcept { return false; }
  template <class Promise>
  std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> finished) noexcept {
    std::coroutine_handle<> continuation = finished.promise().continuation;
    return continuation ? continuation : std::noop_coroutine();
  }
  void await_resume() const noexcept {}
};

struct PromiseBase {
  std::coroutine_handle<> continuation;

  std::suspend_always initial_suspend() const noexcept { return {}; }
  FinalAwaiter final_suspend() const noexcept { return {}; }
  [[noreturn]] void unhandled_exception() const noexcept { std::terminate(); }
};

template <class T>
struct Promise : PromiseBase {
  std::optional<T> value;

  Task<T> get_return_object();
  template <class U>
  void return_value(U&& result) {
    value.emplace(std::forward<U>(result));
  }
};

template <>
struct Promise<void> : PromiseBase {
  Task<void> get_return_object();
  void return_void() const noexcept {}
};

}  // namespace task_detail

template <class T>
class [[nodiscard]] Task {
 public:
  using promise_type = task_detail::Promise<T>;
  using Handle = std::coroutine_handle<promise_type>;

  Task() = default;
  explicit Task(Handle handle) : handle_(handle) {}
  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  Task& operator=(Task&& other) noexcept {
    if (this != &other) {
      destroy();
      handle_ = std::exchange(other.handle_, {});
    }
    return *this;
  }
  ~Task() { destroy(); }

  // The task starts as an ordinary call, and its caller suspends only if the task has to wait. A transfer to the task
  // and back would use stack for each await, because GCC makes no tail calls at -O0 or with a sanitizer.
  struct Awaiter {
    Handle handle;
    bool await_ready() const noexcept {
      handle.resume();
      return handle.done();
    }
    void await_suspend(std::coroutine_handle<> waiter) const noexcept { handle.promise().continuation = waiter; }
    T await_resume() {
      if constexpr (!std::is_void_v<T>) return std::move(*handle.promise().value);
    }
  };
  // Await it only once: `T v = co_await f();`, or `Task<T> t = f(); T v = co_await std::move(t);`.
  Awaiter operator co_await() && {
    CHECK(handle_);
    return Awaiter{handle_};
  }

 private:
  void destroy() {
    if (handle_) task_detail::destroy_frame(std::exchange(handle_, {}));
  }
  Handle handle_;
};

namespace task_detail {
template <class T>
Task<T> Promise<T>::get_return_object() {
  return Task<T>(std::coroutine_handle<Promise<T>>::from_promise(*this));
}
inline Task<void> Promise<void>::get_return_object() {
  return Task<void>(std::coroutine_handle<Promise<void>>::from_promise(*this));
}
}  // namespace task_detail

}  // namespace cairn
