#include "fs/admin/files/mounted_file.h"

#include <fcntl.h>
#include <filesystem>
#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <utility>
#include <vector>

#include "common/namespace/snapshot_inodes.h"
#include "fs/admin/files/inode_number.h"
#include "fs/admin/mounts/mount_tools.h"

namespace cairn {

namespace {

constexpr uint64_t kBlockBytes = 512;  // of stx_blocks

// The directory in which the file's creation was a change; a directory itself is one.
std::string changed_directory(const std::string& path, const struct statx& found, bool follow) {
  if (S_ISDIR(found.stx_mode)) return path;
  std::error_code failed;
  std::filesystem::path file = follow ? std::filesystem::canonical(path, failed) : std::filesystem::path(path);
  return failed || !file.has_parent_path() ? "." : file.parent_path().string();
}

}  // namespace

void report_changes(const std::string& directory) {
  // The mount reports its changes before it asks the masters for this. fsync(2) would use up the error that tells a
  // program of lost changes.
  struct statfs space{};
  (void)::statfs(directory.c_str(), &space);
}

Result<MountedFile> find_file(const std::string& path, const std::string& given, FindOptions options) {
  const int flags =
      (options.follow ? 0 : AT_SYMLINK_NOFOLLOW) | (options.cached ? AT_STATX_DONT_SYNC : AT_STATX_SYNC_AS_STAT);
  const unsigned wanted = options.cached ? STATX_INO : STATX_INO | STATX_TYPE | STATX_SIZE | STATX_BLOCKS;
  struct statx found{};
  if (::statx(AT_FDCWD, path.c_str(), flags, wanted, &found) != 0) return errno_error(path);
  Result<KernelMount> mount = mount_with_device(found, path);
  if (!mount) return mount.error();
  if (!options.cached) report_changes(changed_directory(path, found, options.follow));
  Result<Cluster> own = cluster_of(*mount);
  if (!own) return own.error();
  MountedFile file{.inode = inode_number(path, found.stx_ino, options.follow ? Symlink::kFollow : Symlink::kItself),
                   .size_bytes = found.stx_size,
                   .allocated_bytes = found.stx_blocks * kBlockBytes,
                   .cluster = std::move(*own)};
  const NamedMasters named = masters_named(given);
  if (named.text.empty()) return file;
  Result<std::vector<Address>> masters = parse_masters(named.text);
  if (!masters) return masters.error();
  Result<ClusterId> id = file.cluster.id ? file.cluster.id : ask_cluster_id(file.cluster.masters);
  if (!id) return id.error().in("finding the cluster of " + mount->mountpoint);
  Result<ClusterId> other = ask_cluster_id(*masters);
  if (!other) return other.error().in("asking the masters of " + named.by);
  if (*other != *id) {
    return Error(ErrorCode::kWrongCluster,
                 fmt::format("{} belongs to cluster {} ({}), but {} specifies cluster {} ({})", path, *id,
                             to_text(file.cluster.masters), named.by, *other, to_text(*masters)));
  }
  file.cluster = Cluster(std::move(*masters), *id);
  return file;
}

bool is_in_snapshot(const MountedFile& file) {
  return in_snapshot(file.inode);
}

}  // namespace cairn
