// An id of the machine's current boot, which changes with every restart.
//
// If it cannot be read (a service with ProcSubset=pid does not see /proc/sys), each process gets a random id, and
// therefore treats all data as if the machine had restarted since.
#pragma once

#include <string>

#include "common/base/random.h"

namespace cairn {

std::string read_boot_id(Random& random, const char* path = "/proc/sys/kernel/random/boot_id");

// As World::machine_id(). LXC gives each container its own boot id, so this returns another id of the kernel there,
// from Linux 6.0 on. Otherwise it returns `boot_id`.
std::string read_machine_id(const std::string& boot_id, const char* mounts = "/proc/self/mountinfo");

}  // namespace cairn
