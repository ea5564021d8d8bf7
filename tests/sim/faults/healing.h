// The rule that a cluster heals without help: once its faults have ended, and only the processes that ended were
// started again, it uses all its disks and has no warning.
#pragma once

#include <set>
#include <string>

#include "common/proto/warnings.h"
#include "tests/sim/faults/outages.h"

namespace cairn {

inline constexpr Duration kHealsWithin = std::chrono::minutes(5);

// The first thing that is not healed; empty: there is none. `status` is the leader's. `directories`: the number of
// intact data directories. `explained`: the warnings that follow from the cluster's layout. Runs the simulation.
std::string find_unhealed(SimCluster& cluster, const StatusReply& status, size_t directories,
                          const std::set<WarningCode>& explained);

// Runs the simulation until the cluster is healed, or fails the run. No fault may be under way.
void expect_healing(Outages& outages);

}  // namespace cairn
