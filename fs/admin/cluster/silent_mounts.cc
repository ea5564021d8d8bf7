#include "fs/admin/cluster/silent_mounts.h"

#include <fmt/format.h>

#include "common/base/quantity.h"

namespace cairn {

std::vector<std::string> silent_mount_lines(const StatusReply& status) {
  std::vector<std::string> lines;
  for (const SessionStatus& mount : status.silent_mounts) {
    // Only the mount knows the locks of a file that it holds exclusively.
    lines.push_back(fmt::format(
        "the mount {}:{} is silent for {}; files that this leader keeps for it: {} changed or locked, {} open",
        mount.host, mount.mountpoint, human_duration_ms(mount.idle_ms), mount.exclusive_leases + mount.locked_files,
        mount.open_files));
  }
  if (status.silent_total > lines.size())
    lines.push_back(fmt::format("{} more mounts are silent", status.silent_total - lines.size()));
  return lines;
}

}  // namespace cairn
