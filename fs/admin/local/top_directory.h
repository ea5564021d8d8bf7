// The owner of the top directory of a local cluster. Blocking.
#pragma once

#include "fs/admin/local/local_cluster.h"

namespace cairn {

// The top directory of a new cluster belongs to root. Ordinary users could not write to their own cluster then, nor
// change the owner through their mount.
Result<void> give_top_directory_to_user(const LocalCluster& cluster);

}  // namespace cairn
