// Finds the inodes of a mount that programs watch with inotify or fanotify, and the directories that they use. Only
// /proc shows them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace cairn {

struct WatchScan {
  std::vector<uint64_t> inodes;  // each watcher's, followed by a 0
  uint32_t refused_process = 0;  // one of those that this process may not inspect; 0: none
};

// Blocking: it may wait for a process that waits for the mount. Fails if this process lacks descriptors or memory.
Result<WatchScan> scan_watches(uint32_t device_number);
// Parses a file in /proc/PID/fdinfo. Pure.
void add_watches(std::string_view fdinfo, uint32_t device_number, std::vector<uint64_t>& inodes);

// Whether any process has its working directory, its root, its program or a descriptor in this directory, whose path
// begins at the mountpoint. Blocking like scan_watches(), and blind to the same processes. In doubt, it is true.
bool is_directory_in_use(const std::string& mountpoint, uint32_t device_number, const std::string& directory);

}  // namespace cairn
