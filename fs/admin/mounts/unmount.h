// Makes the data of mounts durable, and unmounts them. The context of an error is a complete message, which names the
// step and the mountpoint. Blocking.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "fs/admin/progress.h"

namespace cairn {

// Syncs the mount that `path` is on; all mounts of this machine if it is empty. Continues after an error.
void sync_mounts(const std::string& path, const std::function<void(const Error&)>& failed);

struct Unmounted {
  std::string mountpoint;
  std::vector<std::string> copies = {};  // the places where the filesystem is still mounted (mount_copies.h)
};
// Returns when all data is durable.
Result<Unmounted> unmount_and_wait(const std::string& mountpoint, const ReportStep& report);
// For a mount whose servers will not return. Ends it within seconds, even if it is busy, and fails if that loses data.
Result<Unmounted> end_without_servers(const std::string& mountpoint, const ReportStep& report);

}  // namespace cairn
