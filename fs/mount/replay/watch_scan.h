// Finds the inodes of a mount that programs watch with inotify. Only /proc shows them.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>

#include "common/base/result.h"

namespace cairn {

// Blocking: it may wait for a process that waits for the mount. Sees the processes that this one may inspect. Fails if
// this process lacks descriptors or memory.
Result<std::set<uint64_t>> scan_watches(uint32_t device_minor);
// Parses a file in /proc/PID/fdinfo. Pure.
void add_watches(std::string_view fdinfo, uint32_t device_minor, std::set<uint64_t>& inodes);

}  // namespace cairn
