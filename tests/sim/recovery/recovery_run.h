// Runs one seed of `cairn_sim --recovery` (docs/internals/testing.md).
#pragma once

#include <cstdint>

#include "tests/sim/random_workload.h"

namespace cairn::recovery {

// Uses only `operations`, `story` and `events` of the options.
RunResult run_recovery_seed(uint64_t seed, const WorkloadOptions& options);

}  // namespace cairn::recovery
