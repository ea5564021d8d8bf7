// RoomNeed tracks whether writers are waiting for free space on the chunkservers, and when space was last freed.
//
// Pure: time arrives as an argument. Event-loop thread only.
#pragma once

#include <algorithm>
#include <chrono>

#include "common/runtime/clock.h"

namespace cairn {

class RoomNeed {
 public:
  // A writer found no space.
  void asked(TimePoint now) {
    if (!somebody_waits(now)) began_ = now;
    asked_ = now;
  }
  // A chunkserver deleted chunks or freed their space, or one of its chunks was moved to another.
  void freed(TimePoint now) { freed_ = now; }

  bool somebody_waits(TimePoint now) const { return now < asked_ + kAsksAgain; }
  TimePoint began() const { return began_; }  // of this wait
  // Waiting is pointless: nothing has been freed for too long.
  bool in_vain(TimePoint now) const { return now >= std::max(began_, freed_) + kPatience; }

 private:
  static constexpr Duration kAsksAgain = std::chrono::seconds(10);
  static constexpr Duration kPatience = std::chrono::seconds(30);

  TimePoint asked_ = TimePoint::min(), began_ = TimePoint::min(), freed_ = TimePoint::min();
};

}  // namespace cairn
