// Finds the filesystem and the physical disks of a directory, through sysfs. Blocking.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "chunkserver/store/disks/disk_identity.h"

namespace cairn {

// The subvolumes of a Btrfs are one filesystem. The disks are unknown without sysfs, and for filesystems that name no
// block device, such as ZFS, tmpfs and overlayfs.
DisksBelow find_disks_below(const std::string& folder);

// The kernel's names of the whole disks below a block device, sorted, given its directory in sysfs. Looks through
// partitions, logical volumes, encryption, software RAID and NVMe namespaces. A loop device is a disk. None if
// sysfs cannot be read.
std::vector<std::string> physical_disks(const std::filesystem::path& block_device);

// Whether a whole disk rotates, given its directory in sysfs. Virtual and network disks claim that even on flash,
// so they never do.
bool is_hard_disk(const std::filesystem::path& disk);

}  // namespace cairn
