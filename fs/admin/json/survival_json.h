// The object `survives` of `cairn status --json` (docs/health.md).
#pragma once

#include <boost/json.hpp>

#include "fs/admin/cluster/status.h"

namespace cairn {

boost::json::object survival_json(const ClusterStatus& status);

}  // namespace cairn
