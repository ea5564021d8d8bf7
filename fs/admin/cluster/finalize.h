// Ends an upgrade, and with it the way back to the previous release.
#pragma once

#include "fs/admin/cluster/masters.h"

namespace cairn {

// kConflict, with the names of the servers that prevent it.
Task<Result<FinalizeReply>> finalize_upgrade(RealWorld& world, Cluster cluster);

}  // namespace cairn
