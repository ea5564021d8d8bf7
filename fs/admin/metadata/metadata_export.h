// Fetches a dump of all metadata records from the leader.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/dump/dump_format.h"
#include "common/runtime/disk.h"
#include "common/runtime/real_world.h"

namespace cairn {

// Appends a consistent dump to `file` while the cluster runs. Returns its size. `locks`: includes file locks.
Task<Result<uint64_t>> fetch_export(RealWorld& world, std::vector<Address> masters, File& file, bool locks);

// Writes a dump, verifies it, and then replaces the file at `path` durably. The dump contains names and owners of
// files: the caller's umask decides its mode.
Task<Result<DumpSummary>> write_export(RealWorld& world, std::vector<Address> masters, std::string path);

}  // namespace cairn
