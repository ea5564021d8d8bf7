// Restores entries of the trash under their paths. It merges them into existing directories, and never replaces a file
// or follows a symbolic link. Blocking; uses several threads.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "fs/admin/trees/trash_selection.h"

namespace cairn {

struct TrashRestoreOptions {
  std::string to;             // restore below this directory instead of TrashSelection::base; created if it is missing
  bool keep_both = false;     // if a name is taken, use NAME.restored
  bool all_versions = false;  // otherwise only the newest entry of each path
};

struct TrashRestoreReport {
  uint64_t files = 0, directories = 0;
  std::vector<std::string> renamed;  // the paths that `keep_both` has chosen
  std::vector<Error> failures;       // each names its path; kExists: the name is taken
};

Result<TrashRestoreReport> restore_trash(const TrashSelection& selection, const TrashRestoreOptions& options);

}  // namespace cairn
