// BusyOpeners finds threads that open many files for reading, so that the kernel need not report their closes. POSIX
// releases a process's locks on a file when it closes any descriptor of the file, so normally the mount must hear of
// each close. That costs half as much as an open. Compilers and archivers, which open thousands of files, are spared
// it.
//
// Event-loop thread only. Its size is bounded.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "common/runtime/clock.h"

namespace cairn {

class BusyOpeners {
 public:
  static constexpr uint32_t kOpensMax = 16;  // per period
  static constexpr Duration kPeriod = std::chrono::seconds(1);

  // Records that the thread opens a file. Returns true if it has opened more than kOpensMax in its current period.
  bool opens(int thread, TimePoint now) {
    if (threads_.size() >= kThreadsMax && !threads_.contains(thread)) forget(now);
    Opens& opens = threads_[thread];
    if (now - opens.since >= kPeriod) opens = {.since = now, .count = 0};
    return ++opens.count > kOpensMax;
  }
  size_t size() const { return threads_.size(); }

 private:
  static constexpr size_t kThreadsMax = 4096;
  struct Opens {
    TimePoint since{};
    uint32_t count = 0;
  };
  void forget(TimePoint now) {
    std::erase_if(threads_, [now](const auto& one) { return now - one.second.since >= kPeriod; });
    if (threads_.size() >= kThreadsMax) threads_.clear();
  }

  std::unordered_map<int, Opens> threads_;
};

}  // namespace cairn
