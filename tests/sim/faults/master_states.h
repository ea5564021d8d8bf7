// MasterStates checks that equal logs give equal states on all masters, byte by byte, and that the records of each
// state are consistent.
//
// One thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tests/support/sim_cluster.h"

namespace cairn {

class MasterStates {
 public:
  explicit MasterStates(SimCluster& cluster) : cluster_(cluster) {}

  // These return what is wrong; empty: nothing. `damaged`: a node to leave out, or null.
  std::string compare(const SimNode* damaged);
  // Runs the simulation until all masters have applied the whole log.
  std::string compare_when_caught_up();

 private:
  SimCluster& cluster_;
  std::map<uint64_t, uint64_t> hashes_;  // after each log entry
};

// For a message.
std::string logs_of_masters(SimCluster& cluster);

}  // namespace cairn
