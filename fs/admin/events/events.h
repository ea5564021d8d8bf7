// The last events of a cluster: elections, servers that left or returned, and administrators' actions.
#pragma once

#include <boost/json.hpp>

#include "fs/admin/cluster/masters.h"

namespace cairn {

Task<Result<EventsReply>> list_events(RealWorld& world, Cluster cluster);
// For `--json` and the dashboard.
boost::json::object events_json(const EventsReply& reply);

}  // namespace cairn
