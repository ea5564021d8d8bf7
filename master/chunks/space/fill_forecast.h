// FillForecast predicts when the chunkservers will be full if files keep growing as they did recently. Pure: time
// arrives as an argument.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "common/runtime/clock.h"

namespace cairn {

class FillForecast {
 public:
  // Call this regularly, with the sums of all servers. A different total (other servers or disks) restarts the
  // forecast.
  void note(TimePoint now, uint64_t total_bytes, uint64_t free_bytes) {
    if (total_bytes != total_bytes_) samples_.clear();
    total_bytes_ = total_bytes;
    newest_ = {now, free_bytes};
    if (samples_.empty() || now >= samples_.back().at + kApart) samples_.push_back(newest_);
    if (samples_.size() > kSamplesMax) samples_.pop_front();
  }
  // Nullopt if usage does not grow, if it would take more than a month, or if less than an hour is known.
  std::optional<Duration> full_in() const {
    if (samples_.empty() || newest_.at < samples_.front().at + kKnownFor) return std::nullopt;
    const Sample& first = samples_.front();
    if (newest_.free_bytes >= first.free_bytes) return std::nullopt;
    const double taken = static_cast<double>(first.free_bytes - newest_.free_bytes);
    const double left =
        static_cast<double>(newest_.free_bytes) / taken * static_cast<double>((newest_.at - first.at).count());
    if (left > static_cast<double>(Duration(kFarAway).count())) return std::nullopt;
    return Duration(static_cast<Duration::rep>(left));
  }

 private:
  static constexpr Duration kApart = std::chrono::minutes(30);
  static constexpr size_t kSamplesMax = 336;  // a week
  static constexpr Duration kKnownFor = std::chrono::hours(1);
  static constexpr Duration kFarAway = std::chrono::days(30);
  struct Sample {
    TimePoint at{};
    uint64_t free_bytes = 0;
  };
  uint64_t total_bytes_ = 0;
  std::deque<Sample> samples_;
  Sample newest_;
};

}  // namespace cairn
