#include "fs/admin/mounts/mount_namespace.h"

#include <cstdlib>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/runtime/posix_disk.h"
#include "fs/mount/mount_registry.h"

namespace cairn {

namespace {

// The descriptor is closed when the process ends, which is soon.
Result<int> open_namespace(const std::string& name) {
  const bool process = !name.empty() && name.find_first_not_of("0123456789") == name.npos;
  const std::string path = process ? "/proc/" + name + "/ns/mnt" : name;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  return fd >= 0 ? Result<int>(fd) : Result<int>(errno_error("the namespace " + path));
}

}  // namespace

Result<int> mount_in_namespace(const std::string& name, const std::string& mountpoint,
                               const std::function<int(const std::string&)>& mount) {
  Result<int> other = open_namespace(name);
  if (!other) return other.error();
  Result<void> made = make_posix_disk()->make_folder(mount_run_folder());
  std::string here = mount_run_folder() + "/namespace-XXXXXX";
  if (!made || ::mkdtemp(here.data()) == nullptr) return made ? errno_error("creating " + here) : made.error();
  const int status = mount(here);
  const int tree = status == 0 ? ::open_tree(AT_FDCWD, here.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC) : -1;
  const Error no_tree = errno_error("detaching the mount from " + here);
  // From here on, only the descriptor holds the mount. If it cannot be moved, it ends with this process.
  if (status == 0) ::umount2(here.c_str(), MNT_DETACH);
  ::rmdir(here.c_str());
  if (status != 0) return status;
  if (tree < 0) return no_tree;
  if (::setns(*other, CLONE_NEWNS) != 0) return errno_error("entering the namespace " + name);
  if (::move_mount(tree, "", AT_FDCWD, mountpoint.c_str(), MOVE_MOUNT_F_EMPTY_PATH) != 0)
    return errno_error("mounting on " + mountpoint + " in the namespace " + name);
  return status;
}

}  // namespace cairn
