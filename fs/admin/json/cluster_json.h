// The JSON of the commands about servers.
#pragma once

#include <vector>

#include <boost/json.hpp>

#include "fs/admin/cluster/ok_to_stop.h"
#include "fs/admin/cluster/status.h"

namespace cairn {

boost::json::array json_of_masters(const SeenGroup& group);
// Adds `coded_warnings`, and the same as sentences in `warnings`.
void add_warnings_json(boost::json::object& out, const std::vector<Warning>& warnings);
boost::json::object status_json(const ClusterStatus& status);
boost::json::array disks_json(ClusterId cluster, const std::vector<ServerStatus>& servers);
boost::json::object stop_json(const StoppingServers& chosen, const StopVerdict& verdict);

}  // namespace cairn
