// AsioLoop: the real Executor and Clock, a boost::asio::io_context run by one thread. Internal to common/runtime,
// because it includes Asio.
//
// A pass of the loop runs posted functions, ready I/O handlers and due timers. Posts from the loop's own thread go to a
// plain queue. Posts from other threads go to a list under a lock, and wake the loop only if it sleeps, so many posts
// cause one wake-up.
//
// post(), now(), wall() and counters() are thread-safe. Everything else is for the loop's thread: at first the one that
// creates the loop, later the one that calls run(). Must outlive everything that uses it.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

#include "common/runtime/clock.h"
#include "common/runtime/executor.h"
#include "common/runtime/poll_governor.h"
#include "common/runtime/real_world.h"
#include "common/runtime/timer_queue.h"

namespace cairn {

class AsioLoop final : public Executor, public Clock {
 public:
  explicit AsioLoop(LoopOptions options);
  ~AsioLoop() override;

  void post(std::move_only_function<void()> fn) override;
  bool on_loop() const override { return loop_thread_.load(std::memory_order_relaxed) == std::this_thread::get_id(); }

  TimePoint now() const override;
  WallTime wall() const override;
  TimerId call_at(TimePoint when, std::move_only_function<void()> fire) override;
  void cancel(TimerId timer) override { timers_.cancel(timer); }

  boost::asio::io_context& io() { return io_; }

  // Runs until `finished` returns true. It is called between passes.
  void run(const std::function<bool()>& finished);

  LoopCounters counters() const;

 private:
  // Limits per pass, so that neither posted functions nor I/O handlers starve the others.
  static constexpr int kPostedPerPass = 256;
  static constexpr int kHandlersPerPass = 64;

  void run_posted();
  void run_handlers();
  bool has_posted() const { return !posted_.empty() || remote_waiting_.load(std::memory_order_acquire); }
  void take_remote();
  // Polls for a while before sleeping. True if there is work.
  bool poll_for_work();
  void sleep();
  void arm_timer();

  boost::asio::io_context io_{1};  // concurrency hint: one thread runs it
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_{io_.get_executor()};
  boost::asio::posix::stream_descriptor timer_fd_{io_};
  bool timer_awaited_ = false;
  TimePoint timer_armed_ = kNever;  // the time that timer_fd_ is set to
  TimerQueue timers_;
  PollGovernor governor_;
  std::atomic<std::thread::id> loop_thread_;
  std::deque<std::move_only_function<void()>> posted_;
  bool closing_ = false;

  std::mutex remote_mutex_;
  std::vector<std::move_only_function<void()>> remote_;  // guarded by remote_mutex_
  std::atomic<bool> remote_waiting_ = false;             // remote_ is not empty
  std::atomic<bool> sleeping_ = false;                   // cleared by the thread that wakes the loop

  std::atomic<uint64_t> sleeps_ = 0;
  std::atomic<uint64_t> wake_ups_ = 0;
  std::atomic<uint64_t> poll_hits_ = 0;
  std::atomic<uint64_t> poll_misses_ = 0;
};

}  // namespace cairn
