// StaleCallers stores which threads got ESTALE a moment ago. The kernel then repeats the call once, and looks up every
// name of its path again. If it fails a second time, the program gets the error.
//
// Event-loop thread only. Its size is bounded.
#pragma once

#include <chrono>
#include <cstddef>
#include <unordered_map>

#include "common/runtime/clock.h"

namespace cairn {

class StaleCallers {
 public:
  static constexpr Duration kAgain = std::chrono::seconds(2);

  void told(int thread, TimePoint now) {
    if (threads_.size() >= kThreadsMax)
      std::erase_if(threads_, [=](const auto& one) { return now - one.second > kAgain; });
    if (threads_.size() >= kThreadsMax) threads_.clear();
    threads_[thread] = now;
  }
  // The thread has opened a file, so its next request belongs to another call. Thread 0 stands for all threads in other
  // PID namespaces, one of which may still be about to repeat its call.
  void opened(int thread) {
    if (thread != 0 && !threads_.empty()) threads_.erase(thread);
  }
  // A previous process may have told any thread.
  void taken_over(TimePoint now) { all_until_ = now + kAllAgain; }
  bool tries_again(int thread, TimePoint now) const {
    if (now < all_until_) return true;
    auto found = threads_.find(thread);
    return found != threads_.end() && now - found->second <= kAgain;
  }
  // The kernel may have held a thread behind this request, for example with a directory's lock.
  void answered(TimePoint started, TimePoint now) {
    if (now - started < kSlow || (started > slow_from_ && now - slow_until_ < kSlow)) return;
    slow_from_ = started;
    slow_until_ = now;
  }
  // Like tries_again(), but the time of the last slow request does not count.
  bool may_try_again(int thread, TimePoint now) const {
    return tries_again(thread, now) || (now - slow_until_ <= kAgain && tries_again(thread, slow_from_));
  }
  size_t size() const { return threads_.size(); }

 private:
  static constexpr size_t kThreadsMax = 1024;
  // Short, because such lookups are slow. The calls that are repeated have been waiting for this process.
  static constexpr Duration kAllAgain = std::chrono::milliseconds(200);
  static constexpr Duration kSlow = std::chrono::milliseconds(500);
  TimePoint all_until_{};
  TimePoint slow_from_{}, slow_until_{};
  std::unordered_map<int, TimePoint> threads_;  // when they last got it
};

}  // namespace cairn
