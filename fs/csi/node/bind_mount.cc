#include "fs/csi/node/bind_mount.h"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <ranges>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/runtime/owned_file.h"
#include "fs/mount/mount_registry.h"

namespace cairn::csi_driver {

Result<BindOptions> parse_bind_options(const std::vector<std::string>& flags) {
  BindOptions options;
  for (const std::string& list : flags) {
    for (const auto part : list | std::views::split(',')) {
      const std::string_view flag(part);
      if (flag == "ro" || flag == "rw") {
        options.read_only = flag == "ro";
      } else if (flag == "noexec" || flag == "exec") {
        options.no_exec = flag == "noexec";
      } else if (flag == "nosymfollow") {
        options.no_symlinks = true;
      } else if (flag != "nosuid" && flag != "nodev" && flag != "defaults") {
        return Error(ErrorCode::kInvalid, "the mount option '" + std::string(flag) +
                                              "' cannot apply to one volume: use ro, noexec or nosymfollow, or set the "
                                              "chart's value mount.options");
      }
    }
  }
  return options;
}

// Flags that are changed after a classic bind would not reach the kubelet's copy of the mount.
Result<void> bind_directory(int directory, const std::string& target, const BindOptions& options) {
  const OwnedFile tree(::open_tree(directory, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC));
  mount_attr attributes{};
  attributes.attr_set = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV;
  if (options.read_only) attributes.attr_set |= MOUNT_ATTR_RDONLY;
  if (options.no_exec) attributes.attr_set |= MOUNT_ATTR_NOEXEC;
  if (options.no_symlinks) attributes.attr_set |= MOUNT_ATTR_NOSYMFOLLOW;
  attributes.propagation = MS_PRIVATE;  // what a pod mounts in its volume must not appear in the node's mount
  if (!tree || ::mount_setattr(tree.fd(), "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0)
    return errno_error("preparing a bind mount, which needs a privileged container and Linux 5.12");
  if (::mkdir(target.c_str(), 0750) != 0 && errno != EEXIST) return errno_error("creating " + target);
  if (::move_mount(tree.fd(), "", AT_FDCWD, target.c_str(), MOVE_MOUNT_F_EMPTY_PATH) != 0)
    return errno_error("mounting on " + target);
  return {};
}

Result<void> remove_bind(const std::string& target) {
  while (mount_at(target)) {
    if (::umount2(target.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW) != 0) return errno_error("unmounting " + target);
  }
  return ::rmdir(target.c_str()) == 0 || errno == ENOENT ? Result<void>() : errno_error("removing " + target);
}

std::optional<KernelMount> mount_at(const std::string& target) {
  const std::vector<KernelMount> mounts = kernel_mounts();
  const auto found =
      std::ranges::find(mounts.rbegin(), mounts.rend(), absolute_mountpoint(target), &KernelMount::mountpoint);
  return found == mounts.rend() ? std::nullopt : std::optional(*found);
}

std::vector<KernelMount> binds_of(int directory) {
  struct statx wanted{};
  if (::statx(directory, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &wanted) != 0) return {};
  std::vector<KernelMount> mounts = kernel_mounts();
  std::erase_if(mounts, [&wanted](const KernelMount& mount) {
    struct statx root{};
    return mount.device_number != device_number_of(wanted) ||
           ::statx(AT_FDCWD, mount.mountpoint.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &root) != 0 ||
           root.stx_ino != wanted.stx_ino;
  });
  return mounts;
}

Result<std::set<uint64_t>> writable_binds(int root, const std::string& mountpoint) {
  struct statx own{};
  if (::statx(root, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &own) != 0) return errno_error(mountpoint);
  const std::vector<KernelMount> mounts = kernel_mounts();
  const auto top = std::ranges::find(mounts.rbegin(), mounts.rend(), mountpoint, &KernelMount::mountpoint);
  if (top == mounts.rend() || top->device_number != device_number_of(own))
    return Error(ErrorCode::kAgain, "the mount at " + mountpoint + " has changed");
  std::set<uint64_t> inodes;
  for (const KernelMount& bind : mounts) {
    if (bind.device_number != device_number_of(own) || bind.read_only || bind.mountpoint == mountpoint) continue;
    struct statx found{};
    if (::statx(AT_FDCWD, bind.mountpoint.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &found) != 0)
      return errno_error(bind.mountpoint);
    if (device_number_of(found) != device_number_of(own))
      return Error(ErrorCode::kAgain, bind.mountpoint + " was just unmounted, or another mount covers it");
    inodes.insert(found.stx_ino);
  }
  return inodes;
}

}  // namespace cairn::csi_driver
