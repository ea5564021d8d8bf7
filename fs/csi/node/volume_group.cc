#include "fs/csi/node/volume_group.h"

#include <array>
#include <cerrno>
#include <fcntl.h>
#include <fmt/core.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/runtime/owned_file.h"
#include "fs/admin/trees/directory_walk.h"
#include "fs/csi/layout.h"

namespace cairn::csi_driver {
namespace {

// New files are then writable for the group, whatever the umask is. A mount without ACLs does without that.
bool set_default_acl(const std::string& directory) {
  constexpr const char* kName = "system.posix_acl_default";
  if (::getxattr(directory.c_str(), kName, nullptr, 0) >= 0 || errno == EOPNOTSUPP) return true;
  constexpr auto kNoId = static_cast<uint32_t>(ACL_UNDEFINED_ID);
  const struct {
    posix_acl_xattr_header header;
    std::array<posix_acl_xattr_entry, 3> entries;
  } acl{{POSIX_ACL_XATTR_VERSION}, {{{ACL_USER_OBJ, 7, kNoId}, {ACL_GROUP_OBJ, 7, kNoId}, {ACL_OTHER, 5, kNoId}}}};
  return ::setxattr(directory.c_str(), kName, &acl, sizeof acl, 0) == 0 || errno == EOPNOTSUPP;
}

// Works on a descriptor, because a pod could replace the name by a symbolic link.
Result<void> change_group(int directory, const std::string& name, uint32_t group) {
  const OwnedFile file(::openat(directory, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  struct stat status{};
  bool done = file && ::fstat(file.fd(), &status) == 0;
  if (done && status.st_gid != group)
    done = ::fchownat(file.fd(), "", static_cast<uid_t>(-1), group, AT_EMPTY_PATH) == 0;
  const std::string path = fmt::format("/proc/self/fd/{}", file.fd());
  // A program that runs with its file's group must not get the new one.
  const mode_t mode = S_ISDIR(status.st_mode) ? (status.st_mode & 07777) | 02770 : (status.st_mode & 05777) | 0660;
  if (done && !S_ISLNK(status.st_mode) && mode != (status.st_mode & 07777)) done = ::chmod(path.c_str(), mode) == 0;
  if (done && S_ISDIR(status.st_mode)) done = set_default_acl(path);
  return done || errno == ENOENT || errno == ESTALE ? Result<void>() : errno_error("changing the group of " + name);
}

}  // namespace

// The record is wrong during the walk, so it is cleared first. The top comes first, so that new files get the group.
Result<void> give_to_group(const MountedDirectory& volume, uint32_t group) {
  const Result<std::optional<std::string>> before = read_xattr(volume, kGroupXattr);
  if (!before) return before.error();
  if (*before == std::to_string(group)) return {};
  const Result<MountedDirectory> data = volume.below(kDataName);
  if (!data) return data.error();
  Result<void> done = *before ? write_xattr(volume, kGroupXattr, "") : Result<void>();
  if (done) done = change_group(volume.descriptor(), kDataName, group);
  const VisitName change = [group](int directory, const std::string& name, bool) {
    return change_group(directory, name, group);
  };
  if (done) done = walk_directory(data->descriptor(), change);
  if (done) done = data->sync();
  return done ? write_xattr(volume, kGroupXattr, std::to_string(group)) : done;
}

}  // namespace cairn::csi_driver
