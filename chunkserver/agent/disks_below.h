// Finds the filesystem and the physical disks of a directory, through sysfs. Blocking.
#pragma once

#include <filesystem>
#include <string>

#include "chunkserver/store/disks/disk_identity.h"

namespace cairn {

// storage_below(), and the kind of the disks.
DisksBelow find_disks_below(const std::string& folder);

// Whether a whole disk rotates, given its directory in sysfs. Virtual and network disks claim that even on flash,
// so they never do.
bool is_hard_disk(const std::filesystem::path& disk);

}  // namespace cairn
