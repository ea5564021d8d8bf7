// Finds the filesystem and the physical disks of a directory, and whether they are encrypted, through sysfs. Blocking.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace cairn {

struct PhysicalDisks {
  std::vector<std::string> names;  // the kernel's names of the whole disks, sorted; none: unknown
  bool encrypted = false;          // they are known, and each path down to them passes dm-crypt
};

// The disks below a block device, given its directory in sysfs. Looks through partitions, logical volumes, encryption,
// software RAID and NVMe namespaces. A loop device is a disk. Unknown if sysfs cannot be read.
PhysicalDisks physical_disks(const std::filesystem::path& block_device);

struct StorageBelow {
  std::string filesystem;  // unique on this machine until it restarts; empty: unknown
  PhysicalDisks disks;
};

// The subvolumes of a Btrfs are one filesystem. The disks are unknown without sysfs, and for filesystems that name no
// block device, such as ZFS, tmpfs and overlayfs.
StorageBelow storage_below(const std::string& folder);

// The first line of a file; empty if it cannot be read.
std::string text_in_sysfs(const std::filesystem::path& path);

}  // namespace cairn
