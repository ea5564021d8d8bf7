// Finds the bind mounts and containers that keep a filesystem mounted. Blocking; for commands.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace cairn {

// Describes each place where the device is mounted, as in "/data in the mount namespace of process 4711 (postgres)".
// Finds only the mount namespaces of processes that /proc shows.
std::vector<std::string> find_mount_copies(uint32_t device_number);

}  // namespace cairn
