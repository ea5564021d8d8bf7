// The dashboard's facts and actions that come from the masters.
#pragma once

#include <vector>

#include "common/runtime/real_world.h"
#include "fs/dashboard/pages.h"

namespace cairn {

// The world and `masters` must outlive the pages.
void add_cluster_pages(ApiPages& pages, RealWorld& world, const std::vector<Address>& masters);

}  // namespace cairn
