#include "fs/csi/node/volume_group.h"

#include <cerrno>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/runtime/owned_file.h"
#include "fs/admin/trees/directory_walk.h"
#include "fs/csi/layout.h"
#include "fs/csi/node/group_acls.h"

namespace cairn::csi_driver {
namespace {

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
  return done || errno == ENOENT || errno == ESTALE ? Result<void>() : errno_error("changing the group of " + name);
}

}  // namespace

// The record is wrong during the walk, so it is replaced first. The top comes first, so that new files get the group.
Result<void> give_to_group(const MountedDirectory& volume, uint32_t group, bool has_acls) {
  const Result<std::optional<std::string>> before = read_xattr(volume, kGroupXattr);
  if (!before) return before.error();
  const Result<MountedDirectory> data = volume.below(kDataName);
  if (!data) return data.error();
  struct stat top{};  // a copy or a restore into the volume may have changed the group
  if (::fstat(data->descriptor(), &top) != 0) return errno_error(kDataName);
  if (*before == std::to_string(group) && top.st_gid == group) return {};
  Result<void> done =
      *before || !has_acls ? write_xattr(volume, kGroupXattr, has_acls ? "" : kGroupChanging) : Result<void>();
  if (done) done = change_group(volume.descriptor(), kDataName, group);
  const VisitName change = [group](int directory, const std::string& name, bool) {
    return change_group(directory, name, group);
  };
  if (done) done = walk_directory(data->descriptor(), change);
  if (done && !has_acls) done = note_group_without_acls(*data, std::to_string(group));
  if (done) done = data->sync();
  return done ? write_xattr(volume, kGroupXattr, std::to_string(group)) : done;
}

}  // namespace cairn::csi_driver
