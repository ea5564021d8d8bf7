// Two indexes of the trash, whose own records are sorted by the end of their time (docs/decisions/025-trash-index.md):
//
// - by age, for a full cluster
// - by place, for lists. This is the part of the directory tree that leads to entries. A directory that no longer
//   exists is below kLostDirectories.
//
// The changing functions do nothing before UpgradeTrees has begun to build the indexes.
#pragma once

#include <cstdint>

#include "master/namespace/transaction.h"

namespace cairn {

inline constexpr InodeId kLostDirectories{};

// Adds an entry to both indexes, or removes it. Both may be repeated.
void set_indexed(Transaction& tx, const InodeRecord& inode, const TrashRecord& entry, bool present);
// Call this when an inode gets another parent. A directory that ceases to exist moves to kLostDirectories.
void move_in_trash_index(Transaction& tx, InodeId inode, InodeId from, InodeId to);
// Erases up to `budget` records of each index. Returns true if none is left.
bool clear_trash_index(Transaction& tx, uint32_t budget);

// The directory below which the index has this one.
InodeId above_in_trash_index(const RecordReader& records, InodeId directory);

}  // namespace cairn
