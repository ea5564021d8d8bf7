// How changes of names and attributes affect attributes: times, link counts, sizes of directories, `change`, and what
// new inodes inherit from their directory. The masters' state machine uses this code. So does a mount for objects that
// it holds exclusively (Lease::exclusive), and therefore returns the same attributes as the masters will. Pure.
//
// Extended attributes and ACLs are not included: only the masters know all of them.
#pragma once

#include "common/base/ids.h"
#include "common/proto/messages.h"

namespace cairn {

// Sets ctime to `now`, but to at least 1 ns after the previous ctime, so that it always increases. Increments `change`.
// Returns the new ctime.
FileTime touch(Attributes& a, FileTime now);
// Like touch(), and also sets mtime.
void touch_content(Attributes& a, FileTime now);

// The attributes of a new inode with one name. Goal and min_copies come from the directory.
Attributes new_attributes(InodeId id, FileType type, uint32_t mode, const Attributes& directory, FileTime now);
// The attributes of what `create` creates, if the directory has no default ACL.
Attributes created(const CreateOp& create, InodeId id, const Attributes& directory, FileTime now);

// For the directory, when a name is added or removed. `type` is that of the named inode.
void add_name(Attributes& directory, FileType type, FileTime now);
void remove_name(Attributes& directory, FileType type, FileTime now);
// For the inode whose name is added or removed. Not for directories.
void add_link(Attributes& a, FileTime now);
void remove_link(Attributes& a, FileTime now);
// For a directory that is removed.
void remove_directory(Attributes& a, FileTime now);

// kBusy if a rename to this name would hide the directory's snapshots.
Result<void> check_hides_no_snapshots(const Attributes& directory, std::string_view new_name);
// Whether the new name has the position of the old one in listings: only within a directory, and if no entry is
// replaced.
bool renames_in_place(const RenameOp& rename, bool replaces);
struct Renamed {
  Attributes& from;  // the old directory
  Attributes& to;    // the new directory, which may be the same object
  Attributes& moved;
  Attributes* replaced = nullptr;  // the inode that had the new name
};
void apply_rename(const RenameOp& rename, Renamed parts, FileTime now);

bool changes_nothing(const SetAttributesOp& set);
// Applies everything except `size`, for which it only updates mtime. Do not call it if changes_nothing().
void set_attributes(Attributes& a, const SetAttributesOp& set, FileTime now);
// Clears the set-id bits like a write: set-user-id always, and set-group-id if the group may execute the file. Has no
// effect on directories.
void clear_set_id(Attributes& a);

}  // namespace cairn
