// Checks the metadata of a running cluster, compares it with the chunkservers, and makes safe repairs.
#pragma once

#include <vector>

#include "common/runtime/real_world.h"
#include "fs/admin/metadata/fsck_report.h"

namespace cairn {

// Fetches a dump into $TMPDIR, and blocks the loop while it checks the dump. Changes nothing unless `repairing`.
Task<Result<FsckReport>> check_cluster(RealWorld& world, std::vector<Address> masters, bool repairing,
                                       ShowProgress show);

}  // namespace cairn
