#include "fs/admin/trees/mount_borders.h"

#include <climits>
#include <fcntl.h>
#include <memory>
#include <mntent.h>
#include <vector>

#include "common/runtime/owned_file.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

Result<int> mount_id_of(int fd, const std::string& name) {
  if (const std::optional<int> id = mount_id(fd)) return *id;
  return Error(ErrorCode::kNotSupported, "cannot tell whether " + name + " is a mountpoint: mount /proc");
}

Result<bool> is_mountpoint(int directory, const std::string& name) {
  const OwnedFile entry(::openat(directory, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  if (!entry) return errno_error(name);
  const Result<int> outer = mount_id_of(directory, name);
  const Result<int> inner = outer ? mount_id_of(entry.fd(), name) : outer;
  if (!inner) return inner.error();
  return *inner != *outer;
}

Result<void> check_no_mounts_below(const std::filesystem::path& directory) {
  const std::unique_ptr<FILE, int (*)(FILE*)> list(::setmntent("/proc/self/mounts", "re"), ::endmntent);
  if (!list) return errno_error("/proc/self/mounts");
  std::vector<char> line(size_t{4} * PATH_MAX);
  for (mntent entry{}; ::getmntent_r(list.get(), &entry, line.data(), static_cast<int>(line.size())) != nullptr;) {
    const std::filesystem::path path = entry.mnt_dir;
    if (!path.native().starts_with(directory.native() + '/')) continue;
    // The list also has mounts that a later one hides.
    const OwnedFile parent(::open(path.parent_path().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (parent && is_mountpoint(parent.fd(), path.filename()).value_or(false))
      return Error(ErrorCode::kBusy, path.string() + " is a mountpoint: unmount it first");
  }
  return {};
}

}  // namespace cairn
