// The trash: one more holder of inodes without a name. Such an inode keeps its record, chunks and attributes, and has a
// TrashRecord. A removed directory stays as well, because it is a part of the paths of what was in it.
//
// A removed name of a file that has other names gets an empty inode of its own in the trash, a *removed link*, whose
// TrashRecord names the file. It does not keep the file alive.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "master/namespace/transaction.h"
#include "master/namespace/tree.h"

namespace cairn {

// Call this when the inode has lost its last name. If a trash time applies, writes a TrashRecord and sets
// InodeRecord::trash_due_ms. The inode is not written.
void move_to_trash(Transaction& tx, InodeRecord& inode, const Removal& removal);
// Call this when the file has lost a name, but not the last one. If a trash time applies, adds a removed link.
void keep_removed_link(Transaction& tx, const InodeRecord& file, const Removal& removal);
// Call this before a file leaves the trash under another name than its last one. That name stays in the trash, as a
// removed link with the unused number `link`.
void keep_last_name(Transaction& tx, const InodeRecord& file, InodeId link);
// Erases the TrashRecord, and clears InodeRecord::trash_due_ms. The inode is not written.
void take_from_trash(Transaction& tx, InodeRecord& inode);
// Also removes the inode, unless a session has it open.
void purge_inode(Transaction& tx, InodeRecord inode);
// Purges up to `budget` entries: those that are due, and then the oldest until they add up to `stored_bytes`.
void purge_trash(Transaction& tx, uint64_t stored_bytes, uint32_t budget);
// Call this before an inode is written. Directories move with their entries, and open files change in the trash.
void follow_in_trash(Transaction& tx, const InodeRecord& inode);
// Continues to build the indexes (trash_index.h) with up to `budget` entries, and corrects their sizes.
void index_trash(Transaction& tx, uint32_t budget);

// The path of the entry's directory below `top`, as in path_below(). If a directory on the way is gone, the path is
// "lost-INODE/" below the directory whose trash time applied.
std::optional<std::string> trash_path(const RecordReader& records, const InodeRecord& inode, const TrashRecord& entry,
                                      InodeId top);

}  // namespace cairn
