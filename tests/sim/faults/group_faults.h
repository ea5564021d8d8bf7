// GroupFaults makes the faults that need several masters.
//
// One thread.
#pragma once

#include <optional>

#include "tests/sim/faults/outages.h"
#include "tests/support/saved_master.h"

namespace cairn {

class GroupFaults {
 public:
  explicit GroupFaults(Outages& outages)
      : outages_(outages), cluster_(outages.cluster()), random_(outages.random()), run_(outages.run()) {}

  // `most`: the longest time that the fault may last.
  void begin(uint32_t kind, Duration most);
  // Removes a master, and adds one. `dead`: the old one has lost its disk.
  void replace(size_t old, size_t fresh, bool dead);
  // Often the leader, because the others are hardly missed.
  SimNode& some_master();

  bool masters_are_open() const;
  bool is_changing() const { return is_changing_; }  // its members
  TimePoint handed_over_at() const { return handed_over_at_; }

 private:
  void hand_over(size_t master);
  void isolate(size_t master, Duration most);
  void shift_some_clock();
  void kill_most(Duration most);
  void change_members();
  Task<void> run_replacement(size_t old, size_t fresh, bool dead);
  void restore_disk();

  Outages& outages_;
  SimCluster& cluster_;
  Random& random_;
  FaultedRun& run_;
  bool is_changing_ = false;
  TimePoint handed_over_at_{};
  std::optional<SavedMaster> saved_;
};

}  // namespace cairn
