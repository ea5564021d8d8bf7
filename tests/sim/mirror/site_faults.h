// SiteFaults makes random faults at one site, one at a time. Each one heals automatically, except that the caller must
// start a killed `pull` or command again.
//
// One thread. Do not call it from an event of the simulator.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tests/sim/mirror/sim_site.h"

namespace cairn::mirror {

class SiteFaults {
 public:
  static constexpr size_t kWritingMount = 1;
  SiteFaults(SimSite& site, Random& random)
      : site_(site), cluster_(site.cluster()), simulator_(cluster_.simulator()), random_(random) {}

  // Returns the kind of the fault; empty while the site recovers from the previous one.
  std::string begin_one();

 private:
  std::string fault_of_cluster();
  std::string fault_of_mirror();
  void heal_after(Duration time, std::function<void()> heal);
  Duration some_time();
  Crash some_crash();
  SimNode& some_node();
  void kill_master(size_t master);
  void kill_server(size_t server);
  void kill_writer();
  void stop(SimNode& node, Duration time);
  void fill_disks();

  SimSite& site_;
  SimCluster& cluster_;
  Simulator& simulator_;
  Random& random_;
  TimePoint calm_at_{};
};

}  // namespace cairn::mirror
