// The directories that clients may use, and their rights there.
#pragma once

#include "fs/admin/cluster/masters.h"

namespace cairn {

Task<Result<ExportRules>> list_exports(RealWorld& world, Cluster cluster);
// Both return all rules after the change, and the number of mounts that have lost rights.
Task<Result<SetExportReply>> add_export(RealWorld& world, Cluster cluster, ExportRule rule);
Task<Result<SetExportReply>> remove_export(RealWorld& world, Cluster cluster, ExportRule rule);

}  // namespace cairn
