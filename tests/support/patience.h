// The deadline of tests that run in real time. Tests in simulated time check exact bounds instead.
#pragma once

#include <chrono>

namespace cairn {

// The time until a wait counts as a hang, like PATIENCE in tests/system/local_cluster.py. A test that passes never
// waits this long, even with sanitizers on a slow and busy machine.
inline constexpr std::chrono::seconds kTestPatience{180};

}  // namespace cairn
