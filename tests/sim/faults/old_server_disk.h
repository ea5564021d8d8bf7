// OldServerDisk returns a chunkserver's disk to an earlier state (kOldServerDisk). No other fault may begin until its
// chunks are repaired, because the replicas that are up to date must stay reachable.
//
// One thread.
#pragma once

#include <optional>

#include "tests/sim/faults/outages.h"
#include "tests/sim/server_image.h"

namespace cairn {

class OldServerDisk {
 public:
  explicit OldServerDisk(Outages& outages)
      : outages_(outages), cluster_(outages.cluster()), random_(outages.random()) {}

  enum class Step : uint8_t { kNothing, kSaved, kRestored };
  // Takes a snapshot, or returns to the one that it has taken. A run has few faults, so call this before the others: it
  // acts in a quarter of the seeds.
  Step take_step();
  bool is_being_repaired();
  // Runs the simulation.
  void wait_for_repair();

 private:
  Outages& outages_;
  SimCluster& cluster_;
  Random& random_;
  std::optional<ServerImage> snapshot_;
  bool needs_repair_ = false;
};

}  // namespace cairn
