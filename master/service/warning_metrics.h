// The metric cairn_master_warnings. `cairn status` asks every master, and so does Prometheus: each master exports the
// warnings about itself, and the leader also those about the cluster.
#pragma once

#include <vector>

#include "common/base/metrics.h"
#include "common/proto/warnings.h"

namespace cairn {

// The warnings about the group of masters that follow from one master's own status. Pure.
std::vector<WarningCode> group_warning_codes(const MasterStatusReply& own, bool removed);
// Exports every code, also with a count of 0.
void update_warning_metrics(Metrics& metrics, const std::vector<Warning>& of_cluster,
                            const std::vector<WarningCode>& of_group);

}  // namespace cairn
