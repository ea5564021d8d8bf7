// The dashboard's facts and actions about quotas, snapshots and the trash. Like their commands, they use a mount. Their
// paths are relative to its root, and do not follow symbolic links.
#pragma once

#include <string>
#include <vector>

#include "common/runtime/blocking_pool.h"
#include "common/runtime/transport.h"
#include "fs/dashboard/pages.h"

namespace cairn {

// `mountpoint`: empty for any mount of the whole cluster on this machine. The pool and `masters` must outlive the
// pages.
void add_tree_pages(ApiPages& pages, BlockingPool& pool, const std::vector<Address>& masters,
                    const std::string& mountpoint);

}  // namespace cairn
