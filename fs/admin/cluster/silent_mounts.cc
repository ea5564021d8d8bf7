#include "fs/admin/cluster/silent_mounts.h"

#include <fmt/format.h>

#include "common/base/quantity.h"

namespace cairn {

std::vector<std::string> silent_mount_lines(const StatusReply& status) {
  std::vector<std::string> lines;
  for (const SessionStatus& mount : status.silent_mounts) {
    lines.push_back(
        fmt::format("the mount {}:{} is silent for {}; files that this leader knows of: {} locked, {} open, "
                    "{} held for writing",
                    mount.host, mount.mountpoint, human_duration_ms(mount.idle_ms), mount.locked_files,
                    mount.open_files, mount.exclusive_leases));
  }
  if (status.silent_total > lines.size())
    lines.push_back(fmt::format("{} more mounts are silent", status.silent_total - lines.size()));
  return lines;
}

}  // namespace cairn
