// A filesystem is mounted on a directory of each simulated kernel. No mount really removes or renames that directory or
// its parent, so no kernel may unmount it (SimKernel::unmounted()).
#pragma once

#include <functional>
#include <memory>

#include "common/sim/sim_world.h"
#include "tests/support/sim_kernel.h"

namespace cairn {

// Creates the directories through `first`, and makes sure that they have reached the masters. Returns an errno.
Task<int> make_mountpoint(SimKernel* first, SimKernel* second);

// Mounts the filesystem. Then uses its path, changes its neighbors, and makes changes of its parent that must fail,
// as long as `busy` returns true. Run it on the kernel's node.
Task<void> use_submount(SimNode* node, std::unique_ptr<Random> random, std::function<bool()> busy);

}  // namespace cairn
