#include "fs/mount/cache_folder.h"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <system_error>
#include <unistd.h>

#include "common/runtime/data_place.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

Error cache_inside_mount(const std::string& parent) {
  return Error(ErrorCode::kInvalid, "cache_dir " + parent + " is inside the mount: use a directory on a local disk");
}

// Unlike weakly_canonical(), this also follows a link whose target does not exist.
std::filesystem::path without_links(const std::filesystem::path& path, int& links_left) {
  std::filesystem::path result;
  for (const std::filesystem::path& name : path) {
    result = (result / name).lexically_normal();
    std::error_code no_link;
    const std::filesystem::path target = std::filesystem::read_symlink(result, no_link);
    if (!no_link && links_left-- > 0) result = without_links(result.parent_path() / target, links_left);
  }
  return result;
}

// The paths count too, because the mount may appear at any moment. It then hides the directory, or provides it.
bool leads_into_mount(const std::string& parent, const std::string& mountpoint) {
  int links_left = 40;  // as in Linux
  std::filesystem::path path = without_links(parent, links_left);
  if (!check_cache_place(path.string(), mountpoint)) return true;
  struct stat status{};
  while (::stat(path.c_str(), &status) != 0 && path.has_relative_path())
    path = path.parent_path();
  return std::ranges::any_of(kernel_mounts(), [&](const KernelMount& mount) {
    return mount.mountpoint == mountpoint &&
           mount.device_number == device_number_of(major(status.st_dev), minor(status.st_dev));
  });
}

}  // namespace

Result<std::string> CacheFolder::open() {
  is_on_mount_ = is_on_mount_ || leads_into_mount(parent_, mountpoint_);
  if (is_on_mount_) return cache_inside_mount(parent_);
  if (const std::optional<std::string> place = unmounted_above(parent_, fstab_))
    return Error(ErrorCode::kNotFound, fstab_ + " has a disk for " + *place + ", but it is not mounted: mount it");
  std::error_code failure;
  std::filesystem::create_directories(parent_, failure);
  if (failure) return Error(from_errno(failure.value()), "creating " + parent_ + ": " + failure.message());
  const std::string path = parent_ + "/cairn-" + std::to_string(::geteuid());
  if (::mkdir(path.c_str(), S_IRWXU) != 0 && errno != EEXIST) return errno_error("creating " + path);
  OwnedFile folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat status{};
  if (!folder || ::fstat(folder.fd(), &status) != 0) return errno_error("opening " + path);
  if (status.st_uid != ::geteuid() || (status.st_mode & (S_IRWXG | S_IRWXO)) != 0)
    return Error(ErrorCode::kAccess, path + " is open to other users: remove it, or choose another cache_dir");
  const auto [entry, is_new] = opened_.try_emplace({status.st_dev, status.st_ino}, std::move(folder));
  return "/proc/self/fd/" + std::to_string(entry->second.fd());
}

Result<void> check_cache_place(const std::string& parent, const std::string& mountpoint) {
  auto as_folder = [](const std::string& path) {
    std::error_code ignored;
    return (std::filesystem::absolute(path, ignored) / "").lexically_normal().string();
  };
  if (!mountpoint.empty() && as_folder(parent).starts_with(as_folder(mountpoint))) return cache_inside_mount(parent);
  return {};
}

}  // namespace cairn
