// Fetches a dump of all metadata records from the leader.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/dump/dump_format.h"
#include "common/runtime/disk.h"
#include "common/runtime/real_world.h"
#include "fs/admin/progress.h"

namespace cairn {

// Appends a consistent dump to `file` while the cluster runs. Returns its size. `locks`: includes file locks.
Task<Result<uint64_t>> fetch_export(RealWorld& world, std::vector<Address> masters, File& file, bool locks,
                                    ProgressLine& progress);

// Which of several readings of one dump this is.
struct DumpPass {
  uint64_t index = 0;
  uint64_t count = 1;
};
// Like read_dump(), with progress. Blocking.
Result<DumpSummary> read_export(const std::string& path, ProgressLine& progress, const DumpVisit& visit = {},
                                DumpPass pass = {});

// Writes a dump, verifies it, and then replaces the file at `path` durably. The dump contains names and owners of
// files: the caller's umask decides its mode.
Task<Result<DumpSummary>> write_export(RealWorld& world, std::vector<Address> masters, std::string path,
                                       ShowProgress show);

}  // namespace cairn
