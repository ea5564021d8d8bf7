// The output about the group of masters.
#pragma once

#include <boost/json.hpp>

#include "fs/admin/cluster/master_group.h"

namespace cairn {

void print_masters(const SeenGroup& group);  // a table
boost::json::array json_of_masters(const SeenGroup& group);

}  // namespace cairn
