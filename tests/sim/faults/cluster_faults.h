// ClusterFaults draws the faults of one simulated cluster, of all kinds in random_workload.h. Without kRough, there is
// one at a time, with a pause to recover.
//
// One thread. The run must call outages().run_due() and tend() regularly.
#pragma once

#include <cstdint>

#include "tests/sim/faults/group_faults.h"
#include "tests/sim/faults/old_server_disk.h"
#include "tests/sim/faults/passing_trouble.h"
#include "tests/sim/faults/table_damage.h"

namespace cairn {

// The cluster of this seed, prepared for its faults.
SimClusterOptions cluster_for_faults(uint64_t seed, const WorkloadOptions& options);

class ClusterFaults {
 public:
  ClusterFaults(SimCluster& cluster, Random& random, FaultedRun& run, FaultOptions options)
      : cluster_(cluster), random_(random), run_(run), outages_(cluster, random, run, std::move(options)) {}

  // These three may run the simulation.
  // Begins a fault, unless the cluster still recovers from the previous one.
  void begin_next();
  // Waits until damaged disks are repaired, and trouble has passed. Some seeds then have kLateReturn.
  void finish();
  // Ends all faults. Waits until the cluster is ready, and its group is complete.
  void recover();

  // Watches the faults that last until the cluster has recovered from them.
  void tend();
  void cut_all_power();
  // `after`: for the message of a failure.
  bool wait_until_ready(const std::string& after);

  Outages& outages() { return outages_; }
  const GroupFaults& group() const { return group_; }
  TableDamage& tables() { return tables_; }
  TimePoint full_until() const { return full_until_; }  // calls may fail with ENOSPC until then; zero: they never did
  bool has_rot() const { return outages_.counts().contains(kRot); }

 private:
  void begin(uint32_t kind);
  void end_process(uint32_t kind, SimNode& node, Duration most);
  void kill_unheard(SimNode& node);
  void cut_or_reset(uint32_t kind, Duration most);
  void fill_disk(SimNode& node);
  void flip_byte(SimNode& node);
  void disturb_lookups();
  Crash some_power_cut() { return random_.chance(1, 2) ? Crash::kPower : Crash::kPowerKeepsPart; }

  SimCluster& cluster_;
  Random& random_;
  FaultedRun& run_;
  Outages outages_;
  GroupFaults group_{outages_};
  TableDamage tables_{outages_, group_};
  OldServerDisk old_disk_{outages_};
  PassingTrouble trouble_{outages_, group_};
  Duration quiet_time_ = std::chrono::seconds(1);  // after a fault
  TimePoint full_until_{};
};

}  // namespace cairn
