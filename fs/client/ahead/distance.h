// What a round trip to the masters costs, compared with fetching more than a program has asked for.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/runtime/clock.h"

namespace cairn {

// Whether a network lies in between. Otherwise guessing costs the same processors as much as it saves.
inline bool is_far(Duration round_trip) {
  return round_trip >= std::chrono::microseconds(150);
}

// The number of entries that a listing returns, with their attributes, in the time of one lookup. Limited, because each
// entry is also a lease that other mounts may have to recall.
inline uint64_t entries_per_round_trip(Duration round_trip) {
  constexpr Duration kPerEntry = std::chrono::nanoseconds(2500);
  return static_cast<uint64_t>(std::clamp<int64_t>(round_trip / kPerEntry, 20, 256));
}

}  // namespace cairn
