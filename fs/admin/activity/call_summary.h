// CallSummary adds up calls by their kind, and by what they have waited for. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

struct CallSummary {
  static constexpr size_t kDifferentWaitsMax = 1000;  // further ones count as kOther
  struct Sum {
    uint64_t calls = 0;
    uint64_t errors = 0;
    uint64_t time_us = 0;
    uint64_t longest_us = 0;
  };

  std::map<std::string, Sum> by_call;
  std::vector<Wait> waits;
  uint64_t time_us = 0;
  uint64_t lost = 0;

  void add(const CallRecord& call) {
    Sum& sum = by_call[call.call];
    ++sum.calls;
    sum.errors += call.error != 0 ? 1 : 0;
    sum.time_us += call.duration_us;
    sum.longest_us = std::max(sum.longest_us, call.duration_us);
    time_us += call.duration_us;
    for (const Wait& wait : call.waits)
      add_wait(waits, waits.size() < kDifferentWaitsMax ? wait : Wait{.time_us = wait.time_us});
  }
  std::vector<Wait> longest_waits() const {
    std::vector<Wait> longest = waits;
    keep_longest(longest);
    return longest;
  }
};

}  // namespace cairn
