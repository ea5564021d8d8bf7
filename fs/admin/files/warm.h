// Fills the disk caches of mounts with files, for `cairn warm`. Blocking.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "fs/admin/progress.h"

namespace cairn {

struct WarmTotals {
  uint64_t files = 0;
  uint64_t bytes = 0;           // of all files, without holes
  uint64_t fetched_bytes = 0;   // are in the cache now
  uint64_t present_bytes = 0;   // were cached already
  uint64_t changing_bytes = 0;  // cannot be cached now
  uint64_t unfit_bytes = 0;     // the cache is too small for them
  uint64_t errors = 0;          // files and directories that could not be read
};

// Caches the regular files at and below `paths`. It follows only the symbolic links that are named, and stays on their
// mounts. `report` gets each error of a single file. Fails if a path is not on a mount with a working disk cache.
Result<WarmTotals> warm_files(const std::vector<std::string>& paths, const ShowProgress& show,
                              const std::function<void(const Error&)>& report);

}  // namespace cairn
