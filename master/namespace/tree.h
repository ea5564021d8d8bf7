// What the namespace operations (ops/) share: names, entries, times, and inodes without a name. These functions work on
// a Transaction. An InodeRecord passed by reference is changed, but written only where stated.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/namespace/attribute_changes.h"
#include "master/namespace/records.h"
#include "master/namespace/transaction.h"

namespace cairn {

// A name has 1..255 bytes without '/' and NUL, and is neither "." nor "..". Otherwise kInvalid or kNameTooLong.
Result<void> check_name(std::string_view name);

// kStale if there is no such inode, or only the trash has it: another mount has removed it, and the kernel looks the
// path up again. kNotDirectory if it is not a directory.
Result<InodeRecord> find_directory(const RecordReader& records, InodeId id);
Result<InodeRecord> find_inode(const RecordReader& records, InodeId id);

std::optional<DentryRecord> find_entry(const RecordReader& records, const InodeRecord& directory,
                                       std::string_view name);
// True if `directory` is `ancestor`, or is below it.
bool is_within(const RecordReader& records, InodeId directory, InodeId ancestor);

// A new inode in `directory`, with the directory's goal. Its link count includes its first name (two links for a
// directory). Neither inode is written.
InodeRecord new_inode(InodeId id, FileType type, uint32_t mode, const InodeRecord& directory, FileTime now);

// A new inode with the owner, mode, times and extended attributes of `source`, but without content. It counts as having
// one name. The attributes are written, the inode is not.
InodeRecord empty_copy(Transaction& tx, const InodeRecord& source);

// These functions change only the records of a name, and of its place in listings. common/namespace/attribute_changes.h
// has what a change of names does to the attributes of the directory and the inodes.
NamePlace add_entry(Transaction& tx, InodeRecord& directory, std::string_view name, InodeId inode, FileType type);
// Writes both records as they are, also the stamp.
void put_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& entry);
void remove_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& entry);
// Gives the entry another name, which must be free. The entry keeps its place in listings, so a listing that is under
// way contains it once.
void rename_entry(Transaction& tx, InodeId directory, std::string_view name, std::string_view new_name,
                  const DentryRecord& entry);
// Makes the name refer to another inode. It keeps its place in listings.
void replace_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& entry, InodeId inode,
                   FileType type);

// Whether removing the file also removes its chunks. Ticks remove those of larger files, and of files with large holes.
bool removes_chunks_inline(const InodeRecord& inode);

inline FileTime touch(InodeRecord& inode, FileTime now) {
  return touch(inode.attributes, now);
}
inline void touch_content(InodeRecord& inode, FileTime now) {
  touch_content(inode.attributes, now);
}

// A name that is removed or replaced.
struct Removal {
  NamePlace place;
  std::string_view name;
  std::optional<uint32_t> by;           // the calling user
  std::vector<SessionId> holders = {};  // the sessions that have the file open
  uint64_t number = 0;                  // UnlinkOp::removal
  bool under_lock = false;              // UnlinkOp::under_lock
};
// Call this after removing a name of the inode, and lowering its link count. If it was the last one, the inode stays in
// the trash, or as an orphan if one of the holders is alive; otherwise it is removed. The trash also keeps other
// names. Writes or erases the inode.
void keep_or_remove(Transaction& tx, InodeRecord& inode, const Removal& removal);
// Writes an inode without a name, and which sessions hold it.
void put_orphan(Transaction& tx, InodeRecord inode, const OrphanRecord& orphan);
// Call this before the inode gets its first name. False if it had a name before: it cannot get a new one.
bool take_from_orphans(Transaction& tx, InodeId inode);
// The inode is no longer an orphan, if it was one.
void forget_orphan(Transaction& tx, InodeId inode);
// Removes the inode with its chunks and xattrs. Those of a large file are removed later, in steps.
void remove_inode(Transaction& tx, const InodeRecord& inode);
// The session releases the orphan. The last release removes the inode, unless it is in the trash. Not an error if the
// session did not hold it.
void release_orphan(Transaction& tx, SessionId session, InodeId inode);

// Rounds up to whole blocks.
uint64_t whole_blocks(uint64_t bytes);
// The data of a file (one copy), and its reservations, in bytes.
struct FileBytes {
  uint64_t data = 0, reserved = 0;
};
FileBytes bytes_of(const InodeRecord& inode);
// Call this after a change of the file's chunks, size or reservations. `before`: the values from before. Determines how
// much reserved space is unwritten, and updates the cluster's totals. The inode is not written.
void count_reserved(Transaction& tx, InodeRecord& inode, const FileBytes& before);

// Truncates or extends a regular file. Chunks and reservations past the end are removed, and the chunk with the end
// gets a limit. The inode is not written.
void resize(Transaction& tx, InodeRecord& inode, uint64_t size);
// From now on, the bytes of the ref's chunk from `limit` on read as zeros, unless its limit is lower already. Returns
// whether it has changed. Neither ref nor inode is written.
bool limit_ref(Transaction& tx, InodeRecord& inode, ChunkRef& ref, uint32_t limit);
// What a chunk with `allocated_bytes` counts for if only the bytes below `limit` are visible, in whole blocks.
uint32_t visible_allocation(uint32_t allocated_bytes, uint32_t limit);
// Sets the allocated size of the ref's chunk, and updates the inode and the cluster's totals. Neither ref nor inode is
// written.
void allocate_ref(Transaction& tx, InodeRecord& inode, ChunkRef& ref, uint32_t allocated_bytes);

// Adds a task for Tick.
void push_work(Transaction& tx, const WorkRecord& work);

}  // namespace cairn
