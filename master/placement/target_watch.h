// TargetWatch notices when chunkservers offer a place that misplaced copies or parts may have waited for: a server has
// returned or got free space, or its maintenance or drain has ended. A server counts only if it adds something that is
// scarce, such as a third rack or a sixth machine. So restarts in a large cluster do not count. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <tuple>
#include <vector>

#include "master/placement/cluster_view.h"

namespace cairn {

class TargetWatch {
 public:
  explicit TargetWatch(const ClusterView& view) { (void)has_new_target(view); }

  // Compares the view with the previous one.
  [[nodiscard]] bool has_new_target(const ClusterView& view);

 private:
  enum class Offer : uint8_t { kCopy, kPart, kPartOnAnotherDisk };
  // An offer, a label (0: any), and a level: servers, machines, then the levels of the domains.
  using Demand = std::tuple<Offer, uint8_t, size_t>;

  static std::vector<Offer> offers_of(const ServerView& server);

  std::map<Demand, std::set<uint64_t>> targets_;  // distinct servers, machines or domains; at most kMaxGoal of each
};

}  // namespace cairn
