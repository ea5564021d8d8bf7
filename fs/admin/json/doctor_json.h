// The JSON of `cairn doctor`.
#pragma once

#include <vector>

#include <boost/json.hpp>

#include "fs/admin/doctor/diagnosis.h"
#include "fs/admin/doctor/speed.h"

namespace cairn {

boost::json::object diagnosis_json(const Diagnosis& diagnosis);
boost::json::object speed_json(const std::vector<SpeedResult>& results);

}  // namespace cairn
