// TableDamage changes a bit in the tables of a chunkserver, or of a master that does not lead (kTables). It also does
// what systemd, the chunkserver's program and the operator do then. No other fault may begin until the damage is
// repaired.
//
// One thread.
#pragma once

#include "tests/sim/faults/group_faults.h"

namespace cairn {

class TableDamage {
 public:
  TableDamage(Outages& outages, GroupFaults& group)
      : outages_(outages), group_(group), cluster_(outages.cluster()), random_(outages.random()), run_(outages.run()) {}

  // Does nothing if no node may be damaged now.
  void begin();
  // Takes the next step of the repair, if one is due.
  void tend();
  // Null if no node is damaged.
  const SimNode* node() const { return node_; }

 private:
  SimNode* choose_node();
  void restart();
  bool tend_master(size_t master);
  bool tend_server(ChunkServer& server);

  Outages& outages_;
  GroupFaults& group_;
  SimCluster& cluster_;
  Random& random_;
  FaultedRun& run_;
  SimNode* node_ = nullptr;
  TimePoint since_{};
  TimePoint next_step_at_{};
  bool has_restarted_ = false;
};

}  // namespace cairn
