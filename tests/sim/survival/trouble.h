// Trouble that damages nothing and soon ends: calls fail with EMFILE or ENOMEM, disks hang, or a chunkserver
// cannot be called. The status must notice long trouble, and the chunkservers must recover without a restart.
#pragma once

#include <functional>

#include "tests/sim/survival/claims.h"

namespace cairn::survival {

// Runs the simulation through one trouble, and until the chunkservers have recovered. Calls `work` during the trouble.
// The faults that have begun earlier last meanwhile.
void go_through_trouble(Scene& scene, Claims& claims, const std::function<void()>& work);

}  // namespace cairn::survival
