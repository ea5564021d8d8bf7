// Reads the records of a snapshot, by the inode numbers that it shows (common/namespace/snapshot_inodes.h).
// RecordReader calls these functions for such numbers, so that all reads work on snapshots as on live files.
//
// A snapshot with epoch E shows a live record if its stamp is below E. Otherwise it shows the first version that was
// replaced at E or later, if the stamp of that one is below E.
//
// Only 46 bits identify the live inode, but after a recovery inode numbers have up to 53. They lie in a few blocks of
// 2^36 numbers. So the upper 10 of the 46 bits are the number of a BlockRecord; 0 is the block that begins at 0.
#pragma once

#include <optional>
#include <string_view>

#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/record_reader.h"

namespace cairn {

class Transaction;

// The live inode of which `inode` is a version, or whose `.snapshots` it is. A live inode is returned as it is.
InodeId live_inode(const RecordReader& records, InodeId inode);
// The number of a live inode in the snapshot with this slot; with slot 0, that of its `.snapshots`. Returns 0 if no
// snapshot can contain the inode.
InodeId inode_in_slot(const RecordReader& records, uint64_t slot, InodeId live);
// Adds the blocks of all existing inodes, or that of one. kNoSpace if there are too many.
Result<void> add_blocks(Transaction& tx);
Result<void> add_block(Transaction& tx, InodeId live);

// The snapshot with this name; null if there is none.
const SnapshotRecord* find_snapshot(const RecordReader& records, InodeId directory, std::string_view name);

namespace snapshot_view {

std::optional<InodeRecord> inode(const RecordReader& records, InodeId id);
std::optional<DentryRecord> dentry(const RecordReader& records, InodeId parent, std::string_view name);
// No value in a `.snapshots`.
std::optional<CookieRecord> cookie(const RecordReader& records, InodeId parent, uint64_t cookie);
std::optional<ChunkRef> ref(const RecordReader& records, InodeId inode, uint64_t index);
Xattrs xattrs(const RecordReader& records, InodeId inode);
void each_entry(const RecordReader& records, InodeId directory, uint64_t first, const RecordReader::VisitEntry& visit);
void each_ref(const RecordReader& records, InodeId inode, uint64_t first, const RecordReader::VisitRef& visit);

}  // namespace snapshot_view
}  // namespace cairn
