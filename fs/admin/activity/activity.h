// The load of a cluster or of one mount, for `cairn top`. Users' rows have names instead of numbers.
#pragma once

#include <cstdint>
#include <string>

#include "fs/admin/cluster/masters.h"
#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

// With `details`, the mounts count by user, program, directory and file for some seconds. Ask again every second until
// the answer is complete.
Task<Result<ActivityReply>> cluster_activity(RealWorld& world, Cluster cluster, bool details);
// Likewise for the calls below a directory, whose path is `path`. Blocking.
Result<ActivityReply> mount_activity(const MountedDirectory& directory, const std::string& path);

// Replaces the "." at the beginning of a path from a mount.
std::string below_path(const std::string& directory, const std::string& path);
// "?" for kUnknownUser. Remembers names. For one thread.
std::string caller_name(uint32_t uid);
// "ok", or the name of the errno.
std::string result_name(const CallRecord& call);

}  // namespace cairn
