// Identifies processes by id and start time, because ids are reused. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <sys/types.h>
#include <vector>

namespace cairn {

struct ProcessId {
  pid_t pid = 0;
  uint64_t start_time = 0;  // field 22 of /proc/PID/stat: clock ticks since boot

  bool operator==(const ProcessId&) const = default;
};

// The process that has this id now; none if there is none, or only a zombie.
std::optional<ProcessId> find_process(pid_t pid);
bool is_alive(const ProcessId& process);
// Those of `roots` that are alive, and all their descendants. Reads the state of every process.
std::vector<ProcessId> with_descendants(std::vector<ProcessId> roots);
bool is_zombie(pid_t pid);
// By a signal or a debugger.
bool is_stopped(pid_t pid);

}  // namespace cairn
