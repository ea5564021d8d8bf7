// Hashes of what a mirror keeps, which are equal in all clusters: they depend neither on inode numbers, nor on the
// order of entries, nor on whether zeros are holes. They leave out access times, and which names are hard links.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <string>

#include "fs/mirror/site.h"

namespace cairn::mirror {

// With the type, the target of a symbolic link, and a device's number.
Task<Result<std::string>> hash_attributes(FileSystem& fs, Attributes inode);

struct DataHash {
  std::string hash;
  uint64_t end = 0;
  uint64_t read_bytes = 0;
};
// Of a file's data in [offset, end). Stops earlier when it has read `bytes_max`, at a multiple of 1 MiB. Skips holes.
Task<Result<DataHash>> hash_data(FileSystem& fs, Attributes file, uint64_t offset, uint64_t end, uint64_t bytes_max);

// One hash for all of a snapshot, in hexadecimal digits.
Task<Result<std::string>> snapshot_checksum(Site& site, std::string name);

}  // namespace cairn::mirror
