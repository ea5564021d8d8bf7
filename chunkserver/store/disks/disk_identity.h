// Finds out which data directories of a chunkserver share a filesystem or a physical disk. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace cairn {

// The storage of one directory, in names that are unique on its machine until that restarts.
struct DisksBelow {
  std::string filesystem;            // empty: unknown
  std::vector<std::string> devices;  // the physical disks; several for a RAID; none: unknown
  bool hard_disk = false;            // one of them is
};

// The same as numbers, which also differ between machines. 0: unknown.
struct DiskIdentity {
  uint64_t device = 0;
  std::vector<uint64_t> members;  // if `device` stands for several disks: the number of each
  uint64_t filesystem = 0;
  uint32_t directories = 1;  // of this chunkserver on the filesystem; each gets an equal share of its space
};

// Returns one identity per directory. Directories that are connected through common disks get the same `device`.
std::vector<DiskIdentity> identify_disks(const std::vector<DisksBelow>& directories, const std::string& boot_id);

}  // namespace cairn
