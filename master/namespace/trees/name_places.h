// The directories in which an inode has names. Snapshots and quotas need them to find the trees that contain it.
//
// A directory has its parent and one NamePlace. A file with one name has only its parent. A file with several names has
// a NamePlace for each, up to kNamePlacesMax. Clusters of older versions lack these until index_names() has been
// through all entries; until it starts, only exports make files store a parent.
//
// Call the functions for single names after the link count has changed. They do not write the inode.
#pragma once

#include <vector>

#include "common/namespace/link_limits.h"
#include "master/namespace/records.h"
#include "master/namespace/transaction.h"

namespace cairn {

void gain_name(const Transaction& tx, InodeRecord& inode, NamePlace place);
// Like gain_name(), for whiteouts and /lost+found. Older masters store no parent for such files, even with exports.
void name_found(const Transaction& tx, InodeRecord& inode, NamePlace place);
void lose_name(const Transaction& tx, InodeRecord& inode, NamePlace place);
void move_name(const Transaction& tx, InodeRecord& inode, NamePlace from, NamePlace to);

struct Parents {
  std::vector<InodeId> directories;  // each once
  bool complete = true;              // false: the file has further names
  bool operator==(const Parents&) const = default;
};
// None for the root, and for an inode without a name.
Parents parents_of(const InodeRecord& inode);

// Continues to build the index, with up to `budget` entries.
void index_names(Transaction& tx, uint32_t budget);

}  // namespace cairn
