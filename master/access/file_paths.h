// Finds a path for each of some inodes, for people. A file's record names only its directory, so the directory is
// searched for the name.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "master/core/core.h"

namespace cairn {

// Entries that one call may read, which takes about a tenth of a second on a pool thread.
inline constexpr uint64_t kEntriesSearchedMax = 200'000;
// A search that has not found a file is repeated after this time.
inline constexpr Duration kSearchPathAgain = std::chrono::minutes(1);

// The results of earlier searches, for callers that ask about the same files again and again. A name is checked before
// it is used, so a path is never outdated.
struct PathMemory {
  struct File {
    std::string name;  // empty: not found
    TimePoint searched;
  };
  std::map<InodeId, File> files;
  uint64_t entries_searched = 0;  // in all calls
};

// Leaves out inodes that have no name or are in a snapshot, and those beyond the limits for the search and for the size
// of the result. Small directories are searched first. Blocks.
std::vector<LockedFile> search_paths(const Machine& machine, const std::vector<InodeId>& inodes, PathMemory& memory,
                                     TimePoint now);
// Calls search_paths() on a pool thread. `memory` may be null.
Task<std::vector<LockedFile>> find_paths(MasterCore* core, std::vector<InodeId> inodes, PathMemory* memory = nullptr);

}  // namespace cairn
