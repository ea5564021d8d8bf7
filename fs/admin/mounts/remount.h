// Replaces a mount's process while its files stay open. Blocking.
#pragma once

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "fs/mount/mount_registry.h"

namespace cairn {

// Asks the mount's watchdog to start this program. Returns how long the mount has paused.
Result<Duration> replace_mount_process(const MountRecord& record);

}  // namespace cairn
