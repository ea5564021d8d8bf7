// The JSON of `cairn mirror status`, which is also part of `cairn status` (docs/monitoring.md).
#pragma once

#include <vector>

#include <boost/json.hpp>

#include "common/proto/messages.h"

namespace cairn {

boost::json::array mirrors_json(const std::vector<MirrorStatus>& mirrors);
boost::json::array leftover_states_json(const std::vector<LeftoverStates>& directories);

}  // namespace cairn
