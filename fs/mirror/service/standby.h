// What `cairn mirror pull --standby` does: it pulls while the directory is a mirror, and otherwise waits, and watches
// the other site. It never creates a mirror, or changes a role. Event-loop thread only.
#pragma once

#include <functional>
#include <string>

#include "fs/mirror/service/pull.h"

namespace cairn::mirror {

// Succeeds when `stopper` is asked to stop. Fails only if the directory is gone. `waiting` gets each new reason to
// wait.
Task<Result<void>> stand_by(World& world, SiteOptions site, PullOptions options, TaskGroup& stopper,
                            std::function<void(const std::string&)> waiting = {});

}  // namespace cairn::mirror
