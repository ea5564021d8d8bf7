// `cairn_sim --silence`: mounts are cut off or stopped for seconds or minutes, while another one changes the files that
// they have cached. Mostly nothing needs what they hold, so their sessions survive (docs/internals/testing.md).
#pragma once

#include "tests/sim/random_workload.h"

namespace cairn::silence {

RunResult run_silence_seed(uint64_t seed, const WorkloadOptions& options);

}  // namespace cairn::silence
