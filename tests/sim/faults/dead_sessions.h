// DeadSessions tells how long the masters may keep the sessions of dead mounts. Calls of other mounts that need what
// such a session holds wait until it ends.
#pragma once

#include <algorithm>

#include "common/runtime/clock.h"

namespace cairn {

class DeadSessions {
 public:
  void mount_died(TimePoint now) {
    if (!left(now)) since_ = now;
    until_ = std::max(until_, now + kEnded);
  }
  // A leader that starts at `when` gives all sessions their full time again.
  void master_starts(TimePoint when) {
    if (left(when)) until_ = std::max(until_, when + kEnded);
  }
  // No session ends for `time` from now.
  void stand_still(TimePoint now, Duration time) {
    if (left(now)) until_ += time;
  }
  bool left(TimePoint now) const { return now < until_; }
  // More faults could keep them until the calls that wait for them fail, after 60 s.
  bool need_calm(TimePoint now) const { return left(now) && now > since_ + kFaultsWithin; }

 private:
  static constexpr Duration kEnded = std::chrono::seconds(30);
  static constexpr Duration kFaultsWithin = std::chrono::seconds(30);
  TimePoint since_{};
  TimePoint until_{};
};

}  // namespace cairn
