// Deletes a directory tree for good, without the trash. For administrators. Blocking.
#pragma once

#include <string>

#include "common/base/result.h"
#include "fs/admin/progress.h"

namespace cairn {

// Removes everything below the directory, and empties its trash. Other mounts cannot write there meanwhile, and lose
// their claims. kBusy if a subdirectory has snapshots; nothing is removed then. After an error, call it again.
Result<void> purge_below(const std::string& path, const ShowProgress& progress);

// Also removes the directory itself. Refuses a symbolic link, a mountpoint, and a directory with snapshots.
Result<void> purge_tree(const std::string& path, const ShowProgress& progress);

}  // namespace cairn
