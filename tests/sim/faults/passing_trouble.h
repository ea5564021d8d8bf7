// PassingTrouble causes faults that damage nothing and soon end: kShortage, kHang and kFirewall. It restarts
// only a master that has ended. In rough runs, the trouble may hit all chunkservers at once.
//
// One thread. The run must call tend() regularly.
#pragma once

#include <vector>

#include "tests/sim/faults/group_faults.h"

namespace cairn {

// A third of the seeds have it, or all if `kinds` has nothing else.
bool has_passing_trouble(uint64_t seed, uint32_t kinds);

class PassingTrouble {
 public:
  PassingTrouble(Outages& outages, GroupFaults& group) : outages_(outages), group_(group) {}

  // Returns true if it has begun some trouble.
  bool maybe_begin();
  void tend();
  // True until the programs work again. No other fault may begin meanwhile, because a restart would hide a program
  // that is stuck.
  bool lasts() const { return !nodes_.empty(); }

 private:
  void choose_nodes(uint32_t kind);
  void begin(uint32_t kind, SimNode& node, Duration time);
  bool programs_work();

  Outages& outages_;
  GroupFaults& group_;
  SimCluster& cluster_ = outages_.cluster();
  Random& random_ = outages_.random();
  std::vector<SimNode*> nodes_;
  TimePoint ends_at_{};
  bool has_added_work_ = false;
};

}  // namespace cairn
