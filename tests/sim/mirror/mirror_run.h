// `cairn_sim --mirror`: programs change a directory that other clusters mirror, all sites have faults, and the
// roles change. Mirrors are forgotten, and metadata is lost. The trees are compared after each round, revert and
// promotion.
#pragma once

#include <cstdint>

#include "tests/sim/random_workload.h"

namespace cairn::mirror {

RunResult run_mirror_seed(uint64_t seed, const WorkloadOptions& options);

}  // namespace cairn::mirror
