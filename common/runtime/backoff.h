// Backoff: the pauses between attempts. Each is twice as long as the one before, up to a maximum.
//
// Pure: the caller sleeps, and adds randomness if it needs any. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/runtime/clock.h"

namespace cairn {

class Backoff {
 public:
  constexpr Backoff(Duration first, Duration max) : first_(first), max_(max), pause_(first) {}

  // Returns the pause before the next attempt, and doubles the following one.
  constexpr Duration next() {
    const Duration pause = pause_;
    pause_ = std::min(2 * pause, max_);
    return pause;
  }
  // The pause that next() will return.
  constexpr Duration peek() const { return pause_; }
  // Starts again with the first pause.
  constexpr void reset() { pause_ = first_; }
  // For callers that count their attempts: the first pause, doubled this many times.
  constexpr Duration after(uint32_t doublings) const {
    Duration pause = first_;
    for (; doublings > 0 && pause < max_; --doublings)
      pause *= 2;
    return std::min(pause, max_);
  }

 private:
  Duration first_;
  Duration max_;
  Duration pause_;
};

}  // namespace cairn
