// A chunkserver returns long after its chunks were repaired elsewhere, or after it was removed (kLateReturn). The users
// continue meanwhile, so some of its copies and parts are still right, and others are outdated.
#pragma once

#include "tests/sim/faults/outages.h"

namespace cairn {

// True for an eighth of the seeds. Half of those are rough.
bool has_late_return(uint64_t seed, uint32_t kinds);
// Repair begins soon, and has a server to spare.
void prepare_late_return(uint64_t seed, SimClusterOptions& cluster);
// Runs the simulation. All other faults must have ended.
void return_late(Outages& outages, size_t server);

}  // namespace cairn
