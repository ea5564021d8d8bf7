// The operating system's clocks. Thread-safe. Use a Clock instead wherever there is one.
#pragma once

#include <sys/types.h>

#include "common/runtime/clock.h"

namespace cairn {

TimePoint boot_time_now();  // CLOCK_BOOTTIME
WallTime wall_time_now();   // CLOCK_REALTIME
// For how long the threads of a process have run. Zero if the process does not exist.
Duration processor_time_of(pid_t process);

}  // namespace cairn
