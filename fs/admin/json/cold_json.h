// Cold data in JSON (docs/cold-data.md).
#pragma once

#include <boost/json.hpp>

#include "fs/admin/files/goal_text.h"

namespace cairn {

// Adds "cold_goal" and "cold_label".
void add_cold_goal(boost::json::object& out, const FileGoal& goal);
boost::json::object cold_json(const ColdStatus& cold);

}  // namespace cairn
