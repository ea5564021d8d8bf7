// Puts into words which losses the data survives (docs/health.md). The leader judges; nothing here does.
#pragma once

#include <string>
#include <vector>

#include "fs/admin/cluster/status.h"

namespace cairn {

// The leader's answer. It is not known without a leader.
Survival survival_of(const Result<StatusReply>& leader);

// Such as: any 2 disks, any 2 machines, any 1 domain like "rack-a"
std::string losses_text(const Losses& losses);
// The losses of the data, or why they are not known.
std::string survival_text(const Survival& survival);
// What follows "survives: " in `cairn status`: the data, and then the masters.
std::string survival_line(const ClusterStatus& status);
std::string survival_line(const Survival& data, MasterLosses masters);
// The leader's notes, and a sentence for each goal that is counted apart.
std::vector<std::string> survival_notes(const Survival& survival);
// What a code costs and survives in this cluster, as lines for people.
std::string describe_coding(const ColdStatus& cluster, bool now);

}  // namespace cairn
