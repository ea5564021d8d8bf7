#include "fs/csi/controller/snapshots.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <fcntl.h>
#include <fmt/core.h>
#include <sstream>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/admin/trees/snapshots.h"

namespace cairn::csi_driver {
namespace {

Error no_such_snapshot(const std::string& id) {
  return Error(ErrorCode::kNotFound, "the snapshot '" + id + "' does not exist");
}

std::string marked(const std::string& id) {
  return std::string(kDeletedPrefix) + id;
}

// Another controller may still be taking the snapshot of a recent entry.
bool is_recent(const std::string& entry) {
  constexpr time_t kRecentSeconds = 3600;
  struct stat status{};
  return ::lstat(entry.c_str(), &status) != 0 || status.st_mtime + kRecentSeconds > std::time(nullptr);
}

}  // namespace

// An entry is a symbolic link, because one call creates that with its content.
Result<Snapshots::Entry> Snapshots::read_entry(const std::string& name) const {
  const Result<MountedDirectory> index = layout_.open(kSnapshotIndexName);
  if (!index) return index.code() == ErrorCode::kNotFound ? no_such_snapshot(name) : index.error();
  std::array<char, 256> text{};
  if (::readlinkat(index->descriptor(), name.c_str(), text.data(), text.size() - 1) < 0)
    return errno == ENOENT ? no_such_snapshot(name) : errno_error("the index entry " + name);
  Entry entry;
  if (std::istringstream(text.data()) >> entry.volume >> entry.inode >> entry.bytes) return entry;
  return Error(ErrorCode::kCorrupt, layout_.path_of(kSnapshotIndexName) + '/' + name + " is damaged: remove it");
}

Result<void> Snapshots::write_entry(const std::string& id, const std::string& volume) {
  const Result<MountedDirectory> directory = layout_.open_volume(volume);
  const Result<uint64_t> inode = directory ? inode_of(*directory) : directory.error();
  const Result<uint64_t> bytes = inode ? size_of(*directory) : inode.error();
  const Result<MountedDirectory> index = bytes ? layout_.open_or_create(kSnapshotIndexName) : bytes.error();
  if (!index) return index.error();
  const std::string text = fmt::format("{} {} {}", volume, *inode, *bytes);
  const bool written =
      ::symlinkat(text.c_str(), index->descriptor(), id.c_str()) == 0 && ::fsync(index->descriptor()) == 0;
  return written ? Result<void>() : errno_error("the index entry " + id);
}

// After a volume's deletion, another one may have its name. The descriptor stays valid if it is deleted meanwhile.
Result<MountedDirectory> Snapshots::open_volume(const Entry& entry, std::string* path) const {
  Result<MountedDirectory> directory = layout_.open_volume(entry.volume);
  const Result<uint64_t> inode = directory ? inode_of(*directory) : directory.error();
  if (!inode && inode.code() != ErrorCode::kNotFound) return inode.error();
  const bool is_live = inode && *inode == entry.inode;
  const std::string found =
      is_live ? entry.volume : entry.volume.substr(0, entry.volume.find('/') + 1) + deleted_name(entry.inode);
  if (path) *path = layout_.path_of(found);
  return is_live ? std::move(directory) : layout_.open(found);
}

Result<VolumeSnapshot> Snapshots::find(const std::string& id) const {
  const Result<Entry> entry = is_plain(id) ? read_entry(id) : no_such_snapshot(id);
  const Result<MountedDirectory> volume = entry ? open_volume(*entry) : entry.error();
  const Result<TreeInfoReply> info = volume ? volume->settings_and_snapshots() : volume.error();
  if (!info) return info.code() == ErrorCode::kNotFound ? no_such_snapshot(id) : info.error();
  const auto snapshot = std::ranges::find(info->snapshots, id, &SnapshotInfo::name);
  if (snapshot == info->snapshots.end()) return no_such_snapshot(id);
  return VolumeSnapshot{.id = id, .volume = entry->volume, .bytes = entry->bytes, .created_ns = snapshot->created};
}

Result<VolumeContent> Snapshots::content_of(const std::string& id) const {
  const Result<VolumeSnapshot> snapshot = find(id);
  const Result<Entry> entry = snapshot ? read_entry(id) : snapshot.error();
  std::string path;
  const Result<MountedDirectory> volume = entry ? open_volume(*entry, &path) : entry.error();
  if (!volume) return volume.error();
  return VolumeContent{.path = path_of_snapshot(path, id), .bytes = entry->bytes};
}

Result<std::vector<std::string>> Snapshots::names() const {
  const Result<MountedDirectory> index = layout_.open(kSnapshotIndexName);
  if (index.failed_with(ErrorCode::kNotFound)) return std::vector<std::string>();
  Result<std::vector<std::string>> names = index ? names_in(index->descriptor(), kSnapshotIndexName) : index.error();
  if (names) std::ranges::sort(*names);
  return names;
}

// The snapshot is of the volume's own directory, where no pod can hide or delete it.
Result<VolumeSnapshot> Snapshots::create(const std::string& name, const std::string& volume, uint64_t lock_ms) {
  if (is_static(volume)) return Error(ErrorCode::kInvalid, "for a static volume, use 'cairn snapshot create'");
  const std::string id = plain_name(name);
  const Result<OperationLocks::Lock> lock = locks_.take({id, volume});
  if (!lock) return lock.error();
  Result<VolumeSnapshot> existing = find(id);
  if (existing && existing->volume != volume)
    return Error(ErrorCode::kExists,
                 "the snapshot '" + name + "' exists, and belongs to the volume " + existing->volume);
  if (!existing.failed_with(ErrorCode::kNotFound)) return existing;
  if (!read_entry(marked(id)).failed_with(ErrorCode::kNotFound))
    return Error(ErrorCode::kAgain, "an earlier snapshot '" + name + "' is still being deleted");

  const std::string entry = layout_.path_of(kSnapshotIndexName) + '/' + id;
  ::unlink(entry.c_str());  // of an attempt that has failed
  Result<void> done = write_entry(id, volume);
  const Result<MountedDirectory> directory = done ? layout_.open_volume(volume) : done.error();
  const Result<std::string> taken = directory ? create_snapshot(*directory, id, lock_ms) : directory.error();
  if (!taken && taken.code() != ErrorCode::kExists) return taken.error();
  return find(id);
}

Result<void> Snapshots::remove(const std::string& id) {
  if (!is_plain(id)) return {};
  const Result<OperationLocks::Lock> lock = locks_.take({id});
  const Result<MountedDirectory> index = lock ? layout_.open(kSnapshotIndexName) : lock.error();
  if (!index) return index.code() == ErrorCode::kNotFound ? Result<void>() : index.error();
  const int fd = index->descriptor();
  const bool renamed = ::renameat(fd, id.c_str(), fd, marked(id).c_str()) == 0 || errno == ENOENT;
  return renamed && ::fsync(fd) == 0 ? Result<void>() : errno_error("the index entry " + id);
}

Result<void> Snapshots::reap(const std::string& name) {
  const bool is_marked = name.starts_with(kDeletedPrefix);
  const std::string id = is_marked ? name.substr(kDeletedPrefix.size()) : name;
  const Result<OperationLocks::Lock> lock = locks_.take({id});
  const Result<Entry> entry = lock ? read_entry(name) : lock.error();
  if (!entry) return entry.code() == ErrorCode::kNotFound ? Result<void>() : entry.error();
  const std::string path = layout_.path_of(kSnapshotIndexName) + '/' + name;
  if (!is_marked && is_recent(path)) return {};
  const Result<MountedDirectory> volume = open_volume(*entry);
  Result<void> gone;
  if (is_marked) {
    gone = volume ? delete_snapshot(*volume, id) : volume.error();
  } else if (!volume) {  // an administrator may have moved it aside, and can bring it back
    return volume.code() == ErrorCode::kNotFound ? Result<void>() : volume.error();
  } else if (const Result<VolumeSnapshot> snapshot = find(id); snapshot) {
    return {};
  } else {
    gone = snapshot.error();
  }
  if (!gone && gone.code() != ErrorCode::kNotFound) return gone;
  return ::unlink(path.c_str()) == 0 ? Result<void>() : errno_error(path);
}

}  // namespace cairn::csi_driver
