#include "fs/admin/mounts/mount_copies.h"

#include <filesystem>
#include <fmt/core.h>
#include <set>

#include "fs/fuse/callers/proc_file.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/fuse/leading_number.h"

namespace cairn {

std::vector<std::string> find_mount_copies(uint32_t device_number) {
  std::vector<std::string> places;
  std::set<int> found;  // mount ids are unique across namespaces
  const auto look_at = [&](int process) {
    for (const KernelMount& mount : parse_mountinfo(read_proc(process, "mountinfo"))) {
      if (mount.device_number != device_number || !found.insert(mount.id).second) continue;
      const std::string name = read_proc(process, "comm");
      places.push_back(process == 0 ? mount.mountpoint
                                    : fmt::format("{} in the mount namespace of process {} ({})", mount.mountpoint,
                                                  process, name.substr(0, name.find('\n'))));
    }
  };
  look_at(0);
  std::error_code failed, unreadable;
  std::set<std::filesystem::path> namespaces = {std::filesystem::read_symlink("/proc/self/ns/mnt", unreadable)};
  for (std::filesystem::directory_iterator at("/proc", failed), end; !failed && at != end; at.increment(failed)) {
    const int process = leading_number<int>(at->path().filename().string());
    if (process == 0) continue;
    const std::filesystem::path name = std::filesystem::read_symlink(at->path() / "ns/mnt", unreadable);
    if (unreadable || namespaces.insert(name).second) look_at(process);
  }
  return places;
}

}  // namespace cairn
