#include "fs/csi/layout.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <boost/uuid/name_generator_sha1.hpp>
#include <boost/uuid/uuid_io.hpp>

#include "fs/fuse/kernel_mount.h"

namespace cairn::csi_driver {
namespace {

constexpr size_t kPlainBytesMax = 63;  // as for a namespace; an id has two names, and at most 128 bytes

Error no_such_volume(const std::string& volume) {
  return Error(ErrorCode::kNotFound, "the volume '" + volume + "' does not exist");
}

bool is_absent(const Error& error) {
  return error.code == ErrorCode::kNotFound || error.code == ErrorCode::kNotDirectory ||
         error.code == ErrorCode::kNameTooLong;
}

}  // namespace

bool is_plain(std::string_view name) {
  const auto is_alphanumeric = [](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; };
  return !name.empty() && name.size() <= kPlainBytesMax && is_alphanumeric(name.front()) &&
         std::ranges::all_of(name, [&](char c) { return is_alphanumeric(c) || c == '.' || c == '-' || c == '_'; });
}

std::string plain_name(std::string_view name) {
  if (is_plain(name)) return std::string(name);
  const boost::uuids::name_generator_sha1 hash(boost::uuids::ns::url());
  return "name-" + boost::uuids::to_string(hash(name.data(), name.size()));
}

bool Layout::is_mounted() const {
  return std::ranges::count(kernel_mounts(), mountpoint_.string(), &KernelMount::mountpoint) > 0;
}

// A volume on a missing mount must not look deleted.
Result<MountedDirectory> Layout::open_root() const {
  Result<MountedDirectory> root = is_mounted() ? MountedDirectory::open(mountpoint_, nullptr)
                                               : Error(ErrorCode::kNotFound, "nothing is mounted there");
  if (root) return root;
  return Error(ErrorCode::kUnavailable, "Cairn is not available on " + mountpoint_.string() + " (" +
                                            root.error().context + "): see the log of the pod that mounts it");
}

Result<MountedDirectory> Layout::open(const std::filesystem::path& relative) const {
  const Result<MountedDirectory> root = open_root();
  return root ? root->below(relative.empty() ? directory_ : directory_ / relative) : root.error();
}

Result<MountedDirectory> Layout::open_or_create(const std::filesystem::path& relative) const {
  Result<MountedDirectory> directory = open_root();
  for (const std::filesystem::path& name : directory_ / relative) {
    if (!directory) break;
    Result<MountedDirectory> next = directory->below(name);
    if (next.failed_with(ErrorCode::kNotFound)) {
      if (::mkdirat(directory->descriptor(), name.c_str(), 0700) != 0 && errno != EEXIST)
        return errno_error("creating " + path_of(relative));
      next = directory->below(name);
    }
    directory = std::move(next);
  }
  return directory;
}

Result<MountedDirectory> Layout::open_volume(const std::string& volume) const {
  const size_t slash = volume.find('/');
  if (slash == std::string::npos || !is_plain(volume.substr(0, slash)) || !is_plain(volume.substr(slash + 1)))
    return no_such_volume(volume);
  Result<MountedDirectory> directory = open(volume);
  if (!directory) return is_absent(directory.error()) ? no_such_volume(volume) : directory.error();
  const Result<std::optional<std::string>> request = read_xattr(*directory, kRequestXattr);
  if (!request) return request.error();
  if (!*request) return no_such_volume(volume);
  return directory;
}

Result<MountedDirectory> Layout::open_content(const std::string& volume) const {
  if (!is_static(volume)) {
    const Result<MountedDirectory> directory = open_volume(volume);
    return directory ? directory->below(kDataName) : directory.error();
  }
  const std::filesystem::path path = without_trailing_slashes(volume).relative_path();
  if (volume.contains('\0') || std::ranges::count(path, "..") > 0)
    return Error(ErrorCode::kInvalid, "the path of the volume '" + volume + "' must not contain '..'");
  const Result<MountedDirectory> root = open_root();
  Result<MountedDirectory> directory = root ? root->below(path.empty() ? "." : path) : root.error();
  if (directory || !is_absent(directory.error())) return directory;
  return Error(ErrorCode::kNotFound, "the cluster has no directory " + volume + ", or the path has a symbolic link");
}

Result<std::optional<std::string>> read_xattr(const MountedDirectory& directory, const char* name) {
  std::array<char, 4096> value{};
  const ssize_t size = ::fgetxattr(directory.descriptor(), name, value.data(), value.size());
  if (size >= 0) return std::optional(std::string(value.data(), static_cast<size_t>(size)));
  if (errno == ENODATA) return std::optional<std::string>();
  return errno_error(name);
}

Result<void> write_xattr(const MountedDirectory& directory, const char* name, const std::string& value) {
  return ::fsetxattr(directory.descriptor(), name, value.data(), value.size(), 0) == 0 ? Result<void>()
                                                                                       : errno_error(name);
}

Result<uint64_t> inode_of(const MountedDirectory& directory) {
  struct stat status{};
  if (::fstat(directory.descriptor(), &status) != 0) return errno_error("the directory");
  return uint64_t{status.st_ino};
}

Result<void> rename_durably(const MountedDirectory& directory, const std::string& from, const std::string& to) {
  const int fd = directory.descriptor();
  const bool renamed = ::renameat2(fd, from.c_str(), fd, to.c_str(), RENAME_NOREPLACE) == 0 && ::fsync(fd) == 0;
  return renamed ? Result<void>() : errno_error("renaming " + from + " to " + to);
}

Result<uint64_t> size_of(const MountedDirectory& volume) {
  const Result<std::vector<AccountInfo>> accounts = volume.accounts(AccountChoice::kOne);
  if (!accounts) return accounts.error();
  return accounts->empty() ? 0 : accounts->front().limits.hard.bytes;
}

}  // namespace cairn::csi_driver
