// What `cairn changes` and `cairn status` show of the lists of changes. Loop thread only.
#pragma once

#include <vector>

#include "master/core/core.h"

namespace cairn {

Task<Result<ChangeListsReply>> describe_change_lists(MasterCore* core, ChangeListsRequest request);
Task<std::vector<Warning>> change_list_warnings(MasterCore* core);

}  // namespace cairn
