#include "common/namespace/attribute_changes.h"

#include <algorithm>

#include "common/namespace/snapshot_inodes.h"

namespace cairn {

namespace {

constexpr uint32_t kPermissionBits = 07777;
constexpr uint32_t kSetUid = 04000;
constexpr uint32_t kSetGid = 02000;
constexpr uint32_t kGroupExecute = 00010;

// The name now refers to another inode.
void replace_name(Attributes& directory, FileType before, FileType after, FileTime now) {
  if (before == FileType::kDirectory) --directory.nlink;
  if (after == FileType::kDirectory) ++directory.nlink;
  touch_content(directory, now);
}

}  // namespace

FileTime touch(Attributes& a, FileTime now) {
  a.ctime = std::max(now, a.ctime + 1);
  ++a.change;
  return a.ctime;
}

void touch_content(Attributes& a, FileTime now) {
  a.mtime = touch(a, now);
}

Attributes new_attributes(InodeId id, FileType type, uint32_t mode, const Attributes& directory, FileTime now) {
  Attributes a;
  a.inode = id;
  a.type = type;
  a.mode = mode;
  a.nlink = type == FileType::kDirectory ? 2 : 1;
  a.atime = a.mtime = a.ctime = a.btime = now;
  a.change = a.data_change = 1;
  a.goal = directory.goal;
  a.min_copies = directory.min_copies;
  return a;
}

Attributes created(const CreateOp& create, InodeId id, const Attributes& directory, FileTime now) {
  Attributes a = new_attributes(id, create.type, create.mode & kPermissionBits, directory, now);
  a.uid = create.uid;
  a.gid = create.gid;
  a.no_xattrs = true;
  if (directory.mode & kSetGid) {
    a.gid = directory.gid;
    if (create.type == FileType::kDirectory) a.mode |= kSetGid;
  }
  if (create.type == FileType::kCharDevice || create.type == FileType::kBlockDevice) a.rdev = create.rdev;
  if (create.type == FileType::kSymlink) {
    a.mode = 0777;
    a.size = create.symlink_target.size();
  }
  if (create.unnamed) a.nlink = 0;
  return a;
}

void add_name(Attributes& directory, FileType type, FileTime now) {
  ++directory.size;
  if (type == FileType::kDirectory) ++directory.nlink;
  touch_content(directory, now);
}

void remove_name(Attributes& directory, FileType type, FileTime now) {
  if (directory.size > 0) --directory.size;  // 0: damaged, see remove_link()
  if (type == FileType::kDirectory) --directory.nlink;
  touch_content(directory, now);
}

void add_link(Attributes& a, FileTime now) {
  ++a.nlink;
  touch(a, now);
}

void remove_link(Attributes& a, FileTime now) {
  // A wrong count is left to `cairn fsck`. A CHECK would stop all masters, and again at each start.
  if (a.nlink > 0) --a.nlink;
  touch(a, now);
}

void remove_directory(Attributes& a, FileTime now) {
  a.nlink = 0;
  touch(a, now);
}

Result<void> check_hides_no_snapshots(const Attributes& directory, std::string_view new_name) {
  if (!directory.has_snapshots || new_name != kSnapshotsName) return {};
  return Error(ErrorCode::kBusy, "an entry named '.snapshots' would hide the directory's snapshots");
}

bool renames_in_place(const RenameOp& rename, bool replaces) {
  return rename.keeps_place && rename.parent == rename.new_parent && !replaces && !rename.whiteout;
}

void apply_rename(const RenameOp& rename, Renamed parts, FileTime now) {
  auto& [from, to, moved, replaced] = parts;
  if (rename.exchange) {
    replace_name(from, moved.type, replaced->type, now);
    replace_name(to, replaced->type, moved.type, now);
    touch(moved, now);
    touch(*replaced, now);
    return;
  }
  touch(moved, now);
  if (renames_in_place(rename, replaced != nullptr)) return touch_content(from, now);
  if (rename.whiteout) {
    replace_name(from, moved.type, FileType::kCharDevice, now);
  } else {
    remove_name(from, moved.type, now);
  }
  if (!replaced) return add_name(to, moved.type, now);
  replace_name(to, replaced->type, moved.type, now);
  if (replaced->type == FileType::kDirectory) {
    remove_directory(*replaced, now);
  } else {
    remove_link(*replaced, now);
  }
}

bool changes_nothing(const SetAttributesOp& set) {
  return !set.mode && !set.uid && !set.gid && !set.size && !set.atime && !set.mtime && !set.atime_now &&
         !set.mtime_now && !set.clear_set_id && !set.clear_set_gid && !set.drop_capability;
}

void set_attributes(Attributes& a, const SetAttributesOp& set, FileTime now) {
  touch(a, now);
  // A change of the owner clears the set-id bits, also for root. A mode in the same request may set them again.
  if (set.clear_set_id || set.uid || set.gid) clear_set_id(a);
  if (set.clear_set_gid && a.type != FileType::kDirectory) a.mode &= ~kSetGid;
  if (set.mode) a.mode = *set.mode & kPermissionBits;
  if (set.uid) a.uid = *set.uid;
  if (set.gid) a.gid = *set.gid;
  if (set.size || set.mtime_now) a.mtime = a.ctime;
  if (set.atime_now) a.atime = a.ctime;
  if (set.atime) a.atime = *set.atime;
  if (set.mtime) a.mtime = *set.mtime;
}

void clear_set_id(Attributes& a) {
  if (a.type == FileType::kDirectory) return;
  a.mode &= ~kSetUid;
  if (a.mode & kGroupExecute) a.mode &= ~kSetGid;
}

}  // namespace cairn
