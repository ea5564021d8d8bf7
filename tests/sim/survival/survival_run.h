// `cairn_sim --survival`: a random layout, files with random goals, and a history of faults. Whatever the masters claim
// about losses and stops must be true (docs/internals/testing.md, "Survival").
#pragma once

#include "tests/sim/random_workload.h"

namespace cairn::survival {

// Of the options, it uses `masters`, `operations`, `story` and `events`.
RunResult run_survival_seed(uint64_t seed, const WorkloadOptions& options);
// The same, but half of the steps belong to an operator (operator/operator.h).
RunResult run_operator_seed(uint64_t seed, const WorkloadOptions& options);

}  // namespace cairn::survival
