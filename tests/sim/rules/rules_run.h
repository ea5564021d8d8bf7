// `cairn_sim --trees --rules`: exports, claims and quotas change, and files and directories move across them, while
// mounts have unreported changes and unsynced data, and lose their sessions (docs/internals/testing.md).
#pragma once

#include "tests/sim/random_workload.h"

namespace cairn::rule_sim {

RunResult run_rules_seed(uint64_t seed, const WorkloadOptions& options);

}  // namespace cairn::rule_sim
