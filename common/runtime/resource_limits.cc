#include "common/runtime/resource_limits.h"

#include <algorithm>
#include <fstream>
#include <sched.h>
#include <string_view>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/quantity.h"

namespace cairn {
namespace {

constexpr uint64_t kNoLimit = UINT64_MAX;

uint64_t limit_in(const std::string& file) {
  std::ifstream in(file);
  std::string text;
  if (!std::getline(in, text)) return kNoLimit;
  return parse_decimal<uint64_t>(text).value_or(kNoLimit);  // "max"
}

// The lowest limit of the group and those above it. In a container, the path may be the host's, and only its last part,
// or nothing of it, exists here. A file that cannot be read means no limit.
uint64_t limit_up_to(const std::string& root, std::string group, std::string_view file) {
  uint64_t limit = kNoLimit;
  while (true) {
    limit = std::min(limit, limit_in(root + group + "/" + std::string(file)));
    if (group.empty()) return limit;
    group.resize(group.find_last_of('/') == std::string::npos ? 0 : group.find_last_of('/'));
  }
}

}  // namespace

uint64_t group_memory_limit(const std::string& membership, const std::string& root) {
  // The lines have the form "number:controllers:/path". Version 2 has a single line without controllers.
  std::ifstream in(membership);
  uint64_t limit = kNoLimit;
  for (std::string line; std::getline(in, line);) {
    size_t first = line.find(':');
    size_t second = line.find(':', first + 1);
    if (first == std::string::npos || second == std::string::npos) continue;
    std::string controllers = "," + line.substr(first + 1, second - first - 1) + ",";
    std::string group = line.substr(second + 1);
    if (controllers == ",,") {
      for (const char* mounted : {"", "/unified"}) {  // only version 2, or both versions
        limit = std::min(limit, limit_up_to(root + mounted, group, "memory.max"));
        limit = std::min(limit, limit_up_to(root + mounted, group, "memory.high"));
      }
    } else if (controllers.contains(",memory,")) {
      limit = std::min(limit, limit_up_to(root + "/memory", group, "memory.limit_in_bytes"));
    }
  }
  return limit;
}

uint64_t usable_memory_bytes() {
  const long pages = ::sysconf(_SC_PHYS_PAGES);
  const long page = ::sysconf(_SC_PAGESIZE);
  const uint64_t machine = pages > 0 && page > 0 ? static_cast<uint64_t>(pages) * static_cast<uint64_t>(page) : 0;
  return std::min(machine, group_memory_limit());
}

uint64_t part_of_memory(uint64_t part, uint64_t least, uint64_t most) {
  return std::clamp(usable_memory_bytes() / part, least, most);
}

uint32_t default_io_threads() {
  cpu_set_t cores;
  // This fails on a machine with more than 1,024 cores.
  const int count = ::sched_getaffinity(0, sizeof cores, &cores) == 0 ? CPU_COUNT(&cores) : CPU_SETSIZE;
  return static_cast<uint32_t>(std::clamp(count, 4, 32));
}

uint64_t usable_files() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return 1024;
  constexpr rlim_t kEnough = 1 << 20;  // some machines allow 1000 times as many, and programs loop over all of them
  if (files.rlim_cur < std::min(files.rlim_max, kEnough)) {
    rlimit raised{std::min(files.rlim_max, kEnough), files.rlim_max};
    if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) files = raised;
  }
  return files.rlim_cur;
}

}  // namespace cairn
