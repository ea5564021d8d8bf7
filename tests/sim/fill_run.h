// `cairn_sim --fill`: programs on several mounts fill a small cluster. Only a refused call may fail, and it changes
// nothing (docs/internals/testing.md, "Full clusters").
#pragma once

#include "tests/sim/random_workload.h"

namespace cairn {

// Of the options, it uses `masters`, `operations`, `story` and `events`, and whether there are any `faults`.
RunResult run_fill_seed(uint64_t seed, const WorkloadOptions& options);

}  // namespace cairn
