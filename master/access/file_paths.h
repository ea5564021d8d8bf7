// find_paths: a path for each of some inodes, for people. A file's record names only its directory, so the directory is
// searched for the name.
#pragma once

#include <vector>

#include "master/core/core.h"

namespace cairn {

// Entries that one call may read, which takes about a tenth of a second on a pool thread.
inline constexpr uint64_t kEntriesSearchedMax = 200'000;

// Leaves out inodes that have no name or are in a snapshot, and those beyond the limits for the search and for the size
// of the result. Small directories are searched first.
Task<std::vector<LockedFile>> find_paths(MasterCore* core, std::vector<InodeId> inodes);

}  // namespace cairn
