// Metrics of the whole cluster. Only the leading master exports them, so that sums over all masters are correct.
// Names and units: docs/metrics.md. Loop thread only.
#pragma once

#include "common/base/metrics.h"
#include "master/chunks/overview.h"
#include "master/core/core.h"

namespace cairn {

// `overview`: null if this master does not lead.
void update_cluster_metrics(Metrics& metrics, MasterCore* core, const Overview* overview);

}  // namespace cairn
