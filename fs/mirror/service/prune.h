// What `cairn mirror prune` does: it deletes the states that a writable directory has received while it was a mirror.
// `--keep` acts only in a mirror, and nothing else deletes them. Event-loop thread only.
#pragma once

#include <cstdint>

#include "fs/mirror/site.h"

namespace cairn::mirror {

struct PruneOptions {
  uint64_t older_than_ms = 0;  // by their arrival; 0: all
  bool dry_run = false;
};

// Counts only the states that the options select, and none that `cairn mirror keep` has exempted.
struct Pruned {
  uint64_t deleted = 0;
  uint64_t kept_bytes = 0;  // of the deleted ones: the most that this frees, per copy
  uint64_t locked = 0;
  uint64_t locked_ms = 0;  // until the last of these locks ends
  uint64_t needed = 0;     // by a mirror, or by a clone that is not filled yet
};

// Begins with the oldest state. After an error, call it again.
Task<Result<Pruned>> prune(Site& site, PruneOptions options);

}  // namespace cairn::mirror
