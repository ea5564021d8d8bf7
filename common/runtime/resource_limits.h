// The resources that this process may use, for defaults that fit every machine. Thread-safe.
#pragma once

#include <cstdint>
#include <string>

namespace cairn {

// The machine's memory, or the limit of this process's control group or one above it, if that is lower (as in a
// container, or in a unit with MemoryMax=).
uint64_t usable_memory_bytes();

// A default for a memory limit: usable_memory_bytes() divided by `part`, but at least `least` and at most `most`.
uint64_t part_of_memory(uint64_t part, uint64_t least, uint64_t most);

// The lowest limit of the control groups that `membership` lists (in the format of /proc/self/cgroup) and of those
// above them. UINT64_MAX if there is none. `root` is where control groups are mounted.
uint64_t group_memory_limit(const std::string& membership = "/proc/self/cgroup",
                            const std::string& root = "/sys/fs/cgroup");

// A default for the number of threads that move file data: one per core that this process may use, from 4 to 32.
uint32_t default_io_threads();
inline constexpr uint32_t kIoThreadsMax = 256;

// How many files this process may have open (RLIMIT_NOFILE). Raises the limit first, as far as permitted.
uint64_t usable_files();

}  // namespace cairn
