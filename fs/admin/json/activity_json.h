// The JSON of `cairn top` and `cairn trace`.
#pragma once

#include <boost/json.hpp>

#include "fs/admin/activity/call_summary.h"

namespace cairn {

boost::json::object wait_json(const Wait& wait);
boost::json::object call_json(const CallRecord& call);
boost::json::object summary_json(const CallSummary& summary);
boost::json::object activity_json(const ActivityReply& reply);

}  // namespace cairn
