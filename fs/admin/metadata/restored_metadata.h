// The metadata of a cluster after an import or a rescue.
#pragma once

#include "fs/admin/cluster/masters.h"

namespace cairn {

// Compares it with the chunkservers. The result lists all chunks that belong to no file.
Task<Result<RestoreStatusReply>> check_restored_metadata(RealWorld& world, Cluster cluster);
// Lets the masters delete those chunks after the grace period.
Task<Result<void>> accept_restored_metadata(RealWorld& world, Cluster cluster);

}  // namespace cairn
