// ThreadQueue passes items from a coroutine on one event loop to a coroutine on another, in order. A side wakes the
// other one only if that one waits, so a busy stream of items needs no system calls.
//
// One producer and one consumer, each on its own loop. Both share the queue, and both loops must outlive their use of
// it. A coroutine that is destroyed while it waits is forgotten.
#pragma once

#include <coroutine>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "common/runtime/executor.h"
#include "common/runtime/task.h"

namespace cairn {

template <class T>
class ThreadQueue : public std::enable_shared_from_this<ThreadQueue<T>> {
 public:
  ThreadQueue(Executor& producer, Executor& consumer, uint64_t limit_bytes)
      : producer_{.loop = producer}, consumer_{.loop = consumer}, limit_bytes_(limit_bytes) {}

  // Adds the item, and then waits until less than the limit is queued. An item counts until the consumer asks for the
  // next one. False: the queue is closed.
  Task<bool> push(T item, uint64_t bytes) {
    std::unique_lock lock(mutex_);
    if (closed_) co_return false;
    items_.emplace_back(std::move(item), bytes);
    bytes_ += bytes;
    wake(consumer_);
    while (bytes_ >= limit_bytes_ && !closed_) {
      Sleep sleep(this->shared_from_this(), producer_, lock);
      co_await sleep;
    }
    co_return !closed_;
  }

  // Waits for the next item. No value: the queue is closed and empty.
  Task<std::optional<T>> pop() {
    std::unique_lock lock(mutex_);
    bytes_ -= std::exchange(taken_bytes_, 0);
    if (bytes_ < limit_bytes_) wake(producer_);
    while (items_.empty()) {
      if (closed_) co_return std::nullopt;
      Sleep sleep(this->shared_from_this(), consumer_, lock);
      co_await sleep;
    }
    auto [item, bytes] = std::move(items_.front());
    items_.pop_front();
    taken_bytes_ = bytes;
    co_return std::move(item);
  }

  // Thread-safe.
  void close() {
    const std::scoped_lock lock(mutex_);
    closed_ = true;
    wake(producer_);
    wake(consumer_);
  }

 private:
  struct Side {
    Executor& loop;
    bool sleeps = false;               // guarded by mutex_
    std::coroutine_handle<> waiter{};  // only for this side's loop
  };

  // Releases the lock while the coroutine waits.
  class Sleep {
   public:
    Sleep(std::shared_ptr<ThreadQueue> queue, Side& side, std::unique_lock<std::mutex>& lock)
        : queue_(std::move(queue)), side_(side), lock_(lock) {}
    Sleep(const Sleep&) = delete;
    Sleep& operator=(const Sleep&) = delete;
    ~Sleep() { side_.waiter = {}; }
    bool await_ready() const noexcept { return false; }
    void await_suspend(std::coroutine_handle<> handle) {
      side_.waiter = handle;
      side_.sleeps = true;
      lock_.unlock();
    }
    void await_resume() { lock_.lock(); }

   private:
    std::shared_ptr<ThreadQueue> queue_;
    Side& side_;
    std::unique_lock<std::mutex>& lock_;
  };

  void wake(Side& side) {
    if (!std::exchange(side.sleeps, false)) return;
    side.loop.post([queue = this->shared_from_this(), &side] {
      if (side.waiter) std::exchange(side.waiter, {}).resume();
    });
  }

  Side producer_;
  Side consumer_;
  const uint64_t limit_bytes_;
  std::mutex mutex_;  // guards what follows
  std::deque<std::pair<T, uint64_t>> items_;
  uint64_t bytes_ = 0;
  uint64_t taken_bytes_ = 0;  // of the item that the consumer works on
  bool closed_ = false;
};

}  // namespace cairn
