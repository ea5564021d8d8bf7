// Finds where one mount ends and another begins. Reads /proc, because statx(2) reports mounts only since Linux 5.8, and
// RHEL 8 leaves these fields zero. Blocking.
#pragma once

#include <filesystem>
#include <string>

#include "common/base/result.h"

namespace cairn {

// The id of the mount through which `fd` was opened. A bind mount has its own id. `name` is for messages.
Result<int> mount_id_of(int fd, const std::string& name);

// Whether something is mounted on the entry `name` of the open directory. Follows no symbolic link.
Result<bool> is_mountpoint(int directory, const std::string& name);
// kBusy if something is mounted at any depth below the directory. Its path must be canonical.
Result<void> check_no_mounts_below(const std::filesystem::path& directory);

}  // namespace cairn
