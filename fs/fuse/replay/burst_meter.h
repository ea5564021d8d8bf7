// BurstMeter tells whether another machine changes many names in a row, as `tar` and `git checkout` do. The rate is
// low, because a writer whose leases a watcher has taken is slow. A few busy files are not a burst.
//
// Pure; event-loop thread only.
#pragma once

#include <algorithm>
#include <array>
#include <string>

#include "common/base/ids.h"
#include "common/runtime/clock.h"

namespace cairn {

class BurstMeter {
 public:
  // A burst lasts as long as this many different names have changed within kWindow.
  static constexpr size_t kNames = 10;
  static constexpr Duration kWindow = std::chrono::milliseconds(400);

  // The times may come in any order.
  void changed(InodeId directory, const std::string& name, TimePoint at) {
    auto slot = std::ranges::find_if(
        latest_, [&](const Change& known) { return known.directory == directory && known.name == name; });
    if (slot == latest_.end()) slot = std::ranges::min_element(latest_, {}, &Change::counts_until);
    if (slot->counts_until < at + kWindow) *slot = {.directory = directory, .name = name, .counts_until = at + kWindow};
  }
  // When the burst ends unless more names change. In the past if there is none.
  TimePoint end() const { return std::ranges::min_element(latest_, {}, &Change::counts_until)->counts_until; }

 private:
  struct Change {
    InodeId directory;
    std::string name;
    TimePoint counts_until{};
  };
  std::array<Change, kNames> latest_;
};

}  // namespace cairn
