#include "fs/mount/cache_folder.h"

#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <sys/stat.h>
#include <system_error>
#include <unistd.h>

namespace cairn {

Result<std::string> CacheFolder::open() {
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
  std::error_code ignored;
  const std::string cache = std::filesystem::weakly_canonical(parent, ignored).string() + "/";
  const std::filesystem::path mount = std::filesystem::canonical(mountpoint, ignored);
  if (mount.empty() || !cache.starts_with((mount / "").string())) return {};
  return Error(ErrorCode::kInvalid, "cache_dir " + parent + " is inside the mount: use a directory on a local disk");
}

}  // namespace cairn
