// What `cairn changes` and `cairn status` show of the lists of changes. Loop thread only.
#pragma once

#include <vector>

#include "master/core/core.h"
#include "master/sessions/sessions.h"

namespace cairn {

// `sessions`: null if the client must not learn of other mounts.
Task<Result<ChangeListsReply>> describe_change_lists(MasterCore* core, const Sessions* sessions,
                                                     ChangeListsRequest request);
Task<std::vector<Warning>> change_list_warnings(MasterCore* core);

}  // namespace cairn
