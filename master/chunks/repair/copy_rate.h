// CopyRate measures how many chunks, and how many bytes, were copied in the last minute. Pure: time arrives as an
// argument.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>

#include "common/runtime/clock.h"

namespace cairn {

class CopyRate {
 public:
  void copied(uint64_t bytes, TimePoint now) {
    while (!parts_.empty() && parts_.front().begin + kLately < now)
      parts_.pop_front();
    if (parts_.empty() || now >= parts_.back().begin + kPart) parts_.push_back({.begin = now});
    ++parts_.back().chunks;
    parts_.back().bytes += bytes;
  }
  uint64_t chunks_per_minute(TimePoint now) const { return per(std::chrono::minutes(1), &Part::chunks, now); }
  uint64_t bytes_per_second(TimePoint now) const { return per(std::chrono::seconds(1), &Part::bytes, now); }

 private:
  static constexpr Duration kPart = std::chrono::seconds(2);
  static constexpr Duration kLately = std::chrono::seconds(60);
  struct Part {
    TimePoint begin{};
    uint64_t chunks = 0, bytes = 0;
  };
  uint64_t per(Duration time, uint64_t Part::* what, TimePoint now) const {
    uint64_t sum = 0;
    Duration since = kPart;
    for (const Part& part : parts_) {
      if (part.begin + kLately < now) continue;
      sum += part.*what;
      since = std::max(since, now - part.begin);
    }
    return static_cast<uint64_t>(static_cast<double>(sum) *
                                 (static_cast<double>(time.count()) / static_cast<double>(since.count())));
  }

  std::deque<Part> parts_;
};

}  // namespace cairn
