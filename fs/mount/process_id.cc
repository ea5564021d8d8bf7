#include "fs/mount/process_id.h"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>

namespace cairn {

namespace {

struct ProcessStat {
  char state = 0;
  pid_t parent = 0;
  uint64_t start_time = 0;
};

std::optional<ProcessStat> read_stat(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string line;
  if (!std::getline(file, line)) return std::nullopt;
  // "pid (name) state ...": the name may contain anything, including ") ".
  size_t name_end = line.rfind(')');
  if (name_end == std::string::npos) return std::nullopt;
  std::istringstream fields(line.substr(name_end + 1));
  ProcessStat stat;
  fields >> stat.state >> stat.parent;  // fields 3 and 4
  std::string skipped;
  for (int field = 5; field < 22; ++field)
    fields >> skipped;
  fields >> stat.start_time;
  if (!fields) return std::nullopt;
  return stat;
}

}  // namespace

std::optional<ProcessId> find_process(pid_t pid) {
  std::optional<ProcessStat> stat = read_stat(pid);
  if (!stat || stat->state == 'Z' || stat->state == 'X') return std::nullopt;
  return ProcessId{.pid = pid, .start_time = stat->start_time};
}

bool is_alive(const ProcessId& process) {
  return process.pid > 0 && find_process(process.pid) == process;
}

std::vector<ProcessId> with_descendants(std::vector<ProcessId> roots) {
  std::map<pid_t, std::vector<ProcessId>> children;
  std::error_code failed;
  for (std::filesystem::directory_iterator entry("/proc", failed), end; !failed && entry != end;
       entry.increment(failed)) {
    const std::string name = entry->path().filename();
    pid_t pid = 0;
    if (std::from_chars(name.data(), name.data() + name.size(), pid).ec != std::errc()) continue;
    if (const auto stat = read_stat(pid))
      children[stat->parent].push_back({.pid = pid, .start_time = stat->start_time});
  }
  std::erase_if(roots, [](const ProcessId& root) { return !is_alive(root); });
  for (size_t next = 0; next < roots.size(); ++next) {
    for (const ProcessId& child : children[roots[next].pid]) {
      if (std::ranges::count(roots, child) == 0) roots.push_back(child);
    }
  }
  return roots;
}

bool is_zombie(pid_t pid) {
  std::optional<ProcessStat> stat = read_stat(pid);
  return stat && stat->state == 'Z';
}

bool is_stopped(pid_t pid) {
  std::optional<ProcessStat> stat = read_stat(pid);
  return stat && (stat->state == 'T' || stat->state == 't');
}

}  // namespace cairn
