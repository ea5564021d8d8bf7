// History: keeps the old records that snapshots show (docs/decisions/020-snapshots.md).
//
// A snapshot is only a number, its epoch. Each record is stamped with the cluster's last epoch when it is written. The
// first change after a snapshot that shows the record copies it to a VersionRecord. The newest such snapshot lists the
// version, and passes it on to the next older one when it is deleted.
//
// No change alters which of the existing snapshots contain an inode. So the functions here may be called in any order
// within an operation, as long as the inode's record still exists.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "master/namespace/records.h"
#include "master/namespace/transaction.h"

namespace cairn {

// The snapshots that contain the inode. May include deleted ones.
Spans snapshots_with(const RecordReader& records, const InodeRecord& inode);
// The newest of these snapshots that exists and has an epoch above `since`; 0 if there is none.
uint64_t newest_snapshot(const RecordReader& records, const Spans& spans, uint64_t since);
// A snapshot shows this ref, so its chunk must not be written.
bool is_frozen(const RecordReader& records, InodeId inode, const ChunkRef& ref);
// Other files share the chunk, or a snapshot shows it. Its file may be in the trash.
bool is_read_only(const RecordReader& records, ChunkId id, const ChunkRecord& chunk);
// Likewise, or its file was removed: the refs of a large file only become versions later.
bool may_be_in_snapshot(const RecordReader& records, ChunkId id, const ChunkRecord& chunk);
// True for the copy of a file with hard links while clones are being filled. It may still get names in directories that
// snapshots already contain, so all snapshots count as containing it.
bool awaits_names(const RecordReader& records, InodeId file);
// The key of the empty record that marks such a copy. It is dropped with the other records of its kind.
std::string linked_copy_key(InodeId file);
// The stamp for a record that is written now.
uint64_t current_stamp(const Transaction& tx);

// Call these before a stored record is changed or erased. They do nothing unless a snapshot shows it.
void keep_inode(Transaction& tx, const InodeRecord& stored);
void keep_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& stored);
// The version holds a reference to the chunk, which becomes shared.
void keep_ref(Transaction& tx, InodeId inode, uint64_t index, const ChunkRef& stored);
// For all extended attributes together. Updates the inode's stamp, but does not write the inode.
void keep_xattrs(Transaction& tx, InodeRecord& inode);
// Sets the stamps of an inode that replaces `stored`, or is new.
void stamp_inode(const Transaction& tx, const std::optional<InodeRecord>& stored, InodeRecord& inode);

// For repairs of an inode whose record was missing or had wrong places. Like Transaction::put_inode(), but from now on
// all existing snapshots count as containing the inode. Those that showed a missing record show the new one.
void put_misplaced_inode(Transaction& tx, const InodeRecord& inode);
// Like keep_xattrs(), for an inode whose record is missing.
void keep_lost_xattrs(Transaction& tx, InodeId id);

// Continues to delete a snapshot, with up to `budget` versions. Removes its record at the end.
void drop_versions(Transaction& tx, uint64_t slot, uint32_t budget);

}  // namespace cairn
