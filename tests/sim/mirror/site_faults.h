// SiteFaults makes random faults at one site: those of any cluster, and beside them those of a mirror's processes and
// link. Each one heals automatically, except that the caller must start a killed `pull` or command again.
//
// One thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/faults/cluster_faults.h"
#include "tests/sim/mirror/sim_site.h"

namespace cairn::mirror {

class SiteFaults {
 public:
  static constexpr size_t kWritingMount = 1;
  // The site adds the clients to `options`.
  SiteFaults(SimSite& site, Random& random, FaultedRun& run, FaultOptions options);

  // Does nothing while the site recovers from the previous fault. May run the simulation.
  void begin_one();
  // Waits until the cluster has recovered. Only the mirror's processes, link and free space have faults afterwards.
  void end_those_of_cluster();
  // By their names.
  std::map<std::string, uint64_t> counts();

 private:
  void tend();
  std::string begin_fault_of_mirror();
  void stop_receiver(SimNode& node);
  void fill_all_disks();

  SimSite& site_;
  Simulator& simulator_;
  Random& random_;
  ClusterFaults cluster_faults_;
  bool disturbs_cluster_ = true;
  TimePoint calm_at_{};  // for faults of the mirror
  std::map<std::string, uint64_t> counts_;
};

}  // namespace cairn::mirror
