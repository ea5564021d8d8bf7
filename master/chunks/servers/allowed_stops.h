// The groups of chunkservers whose stop `cairn ok-to-stop` may just have allowed. The stop follows the answer, so no
// move may put all copies of a chunk on such a group meanwhile.
//
// Plain values; no threads.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <vector>

#include "common/runtime/clock.h"
#include "master/namespace/records.h"
#include "master/placement/cluster_view.h"

namespace cairn {

class AllowedStops {
 public:
  static constexpr Duration kHeld = std::chrono::seconds(30);

  void add(const std::vector<ServerId>& group, TimePoint now) {
    std::erase_if(until_, [now](const auto& one) { return one.second <= now; });
    until_[group] = now + kHeld;
  }
  void remove(const std::vector<ServerId>& group) { until_.erase(group); }

  // Whether the move would leave the chunk unreadable during the stop of a group. `to` is 0 if a copy is only dropped.
  bool forbid_move(const ChunkRecord& chunk, ServerId from, ServerId to, const auto& is_up, TimePoint now) const {
    return std::ranges::any_of(until_, [&](const auto& one) {
      const auto stops = [&one](ServerId server) { return contains(one.first, server); };
      const auto is_left = [&](ServerId server) { return server != from && is_up(server) && !stops(server); };
      return now < one.second && is_up(from) && !stops(from) && (!to || stops(to)) &&
             !chunk.redundancy(is_left).is_readable();
    });
  }

 private:
  std::map<std::vector<ServerId>, TimePoint> until_;
};

}  // namespace cairn
