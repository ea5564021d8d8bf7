// FootprintCheck compares the committed footprints of a simulated cluster with its mounts: each one must cover all
// that its mount trusts or has open. One thread.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/random_workload.h"
#include "tests/support/sim_cluster.h"

namespace cairn {

// The few inodes of a run would share one bit. So in most seeds, a bit stands for few inodes, and is cleared soon.
FootprintOptions footprints_of(uint64_t seed, const WorkloadOptions& options);

class FootprintCheck {
 public:
  FootprintCheck(SimCluster& cluster, uint8_t shift) : cluster_(cluster), shift_(shift) {}

  // Call this after each event. Returns the violation; empty: there is none.
  std::string check();

 private:
  const Machine* newest_state();

  SimCluster& cluster_;
  const uint8_t shift_;
  uint64_t applied_ = 0;  // the last entry that any master has applied
};

}  // namespace cairn
