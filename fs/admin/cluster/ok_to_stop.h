// Whether servers can stop without interrupting clients.
#pragma once

#include <string>
#include <vector>

#include "fs/admin/cluster/master_group.h"
#include "fs/admin/progress.h"

namespace cairn {

struct AllServers {
  std::vector<ServerStatus> servers;
  SeenGroup group;
  Survival survival;                            // now
  std::vector<std::string> silent_mounts = {};  // silent_mount_lines()
};
Task<Result<AllServers>> list_all_servers(RealWorld& world, std::vector<Address> masters);

struct StoppingServers {
  std::vector<ServerStatus> servers;
  std::vector<SeenMaster> masters;
};
// Each name is an address, its host, the name that a machine reports, or the first digits of an id. kInvalid if one is
// unknown or ambiguous. Adds the servers that stop together with the named ones.
Result<StoppingServers> choose_stopping(const AllServers& all, const std::vector<std::string>& names);

// The further failures that the cluster survives while the servers are stopped.
struct StopOutlook {
  bool data_has_spare = false;     // all data, except that with goal 1, survives any one more disk or machine
  std::vector<std::string> lines;  // for people
};
// For a stop that is allowed. `without`: what the data survives without the stopping chunkservers.
StopOutlook stop_outlook(const AllServers& all, const StoppingServers& stopping, const CheckStopReply& loss,
                         Survival without);

struct StopVerdict {
  CheckStopReply loss;               // the sum for all chunkservers
  std::vector<std::string> reasons;  // why they cannot stop together now; empty: they can
  StopOutlook outlook = {};          // only if they can
};
Task<Result<StopVerdict>> judge_stop(RealWorld& world, std::vector<Address> masters, AllServers all,
                                     StoppingServers stopping, ShowProgress show);
// Whether the cluster has too few servers for this stop, and waiting would not make the stop any safer.
bool is_refusal_final(const AllServers& all, const StoppingServers& stopping, const CheckStopReply& loss);

}  // namespace cairn
