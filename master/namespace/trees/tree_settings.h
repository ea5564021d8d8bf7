// The settings of directories (TreeRecord), what directories inherit from them, and the paths of directories.
#pragma once

#include <optional>
#include <string>

#include "master/namespace/transaction.h"

namespace cairn {

inline constexpr size_t kTreesMax = 100'000;  // also of accounts; all are in memory

struct TrashTime {
  uint64_t ms = 0;
  InodeId root;  // the directory that sets it
};
TrashTime trash_time(const RecordReader& records, InodeId directory);     // within the limit
uint64_t trash_limit_ms(const RecordReader& records, InodeId directory);  // 0: none
bool owners_may_snapshot(const RecordReader& records, InodeId directory);

// Writes the record, or erases it if it has no settings, claim, snapshots or mirrors.
void put_tree(Transaction& tx, InodeId directory, TreeRecord tree);
TreeRecord tree_of(const RecordReader& records, InodeId directory);
// Call this when a directory is removed. Drops its settings and its account, and turns its list of changes off.
void forget_tree(Transaction& tx, InodeId directory);

// The path of a directory below `top`, like "a/b/"; empty for `top` itself. Removed directories in the trash have the
// path that they had. No value if the directory is not below `top`, or one on the way no longer exists.
std::optional<std::string> path_below(const RecordReader& records, InodeId directory, InodeId top);
// From the root, like "/a/b", for messages.
std::string path_of(const RecordReader& records, InodeId directory);

}  // namespace cairn
