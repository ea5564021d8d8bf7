// The metric cairn_master_warnings. `cairn status` asks every master, and so does Prometheus: each master exports the
// warnings about itself, and the leader also those about the cluster.
#pragma once

#include <vector>

#include "common/base/metrics.h"
#include "common/proto/warnings.h"

namespace cairn {

// The warnings about the group of masters that follow from one master's own status. Pure.
std::vector<WarningCode> group_warning_codes(const MasterStatusReply& own, bool removed);
// Only the leader exports counts of 0. A former leader's zeros would end the alerts during an election.
void update_warning_metrics(Metrics& metrics, const std::vector<Warning>& of_cluster, const MasterStatusReply& own,
                            bool removed);

}  // namespace cairn
