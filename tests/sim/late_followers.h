// Makes the followers of a simulated cluster late, like distant or busy ones: they run only every 10 ms.
#pragma once

#include <chrono>

#include "tests/support/sim_cluster.h"

namespace cairn {

// Lasts as long as the cluster. The test must not pause masters itself.
inline void make_followers_late(SimCluster& cluster, bool pauses = true) {
  for (size_t i = 0; i < cluster.masters(); ++i) {
    SimNode& master = cluster.master(i);
    if (master.paused()) master.resume();
    if (pauses && master.running() && cluster.leading_master().value_or(i) != i) master.pause();
  }
  const Duration time = std::chrono::milliseconds(pauses ? 9 : 1);
  cluster.simulator().after(time, [&cluster, pauses] { make_followers_late(cluster, !pauses); });
}

}  // namespace cairn
