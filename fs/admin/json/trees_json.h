// The JSON of the commands about quotas, snapshots and the trash.
#pragma once

#include <string>
#include <vector>

#include <boost/json.hpp>

#include "fs/admin/trees/trash_selection.h"

namespace cairn {

boost::json::object account_json(const AccountInfo& info);
boost::json::object accounts_json(const std::vector<AccountInfo>& accounts);
boost::json::value keep_rules_json(const std::vector<KeepRule>& rules);
boost::json::value schedule_json(const Schedule& schedule);
boost::json::object snapshot_json(const SnapshotInfo& snapshot);
boost::json::object snapshots_json(const std::string& directory, const TreeInfoReply& info);
boost::json::object trash_json(const TrashSelection& selection);

}  // namespace cairn
