// TreeScope: the part of the namespace for which mounts are frozen. It is either some directories with everything
// below them, or everything (docs/decisions/041-scope-of-a-freeze.md).
//
// A value that is cheap to copy. Loop thread only.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "master/core/core.h"

namespace cairn {

class TreeScope {
 public:
  // Of the silent mounts, only those that write below `changed` are frozen.
  static TreeScope everything(InodeId changed) { return TreeScope(changed); }
  static TreeScope below(const std::vector<InodeId>& directories);

  bool is_everything() const { return !tops_; }
  const std::set<InodeId>& tops() const { return *tops_; }  // not for everything()
  TreeScope for_silent_mounts() const { return is_everything() ? below({changed_}) : *this; }

 private:
  explicit TreeScope(InodeId changed = {}) : changed_(changed) {}

  InodeId changed_;
  std::shared_ptr<const std::set<InodeId>> tops_;  // shared with reads on a pool
};

// Whether a snapshot of the scope would keep one of these inodes, if it were made now. Files whose directories are not
// all known are in each scope. Inodes that have no name or do not exist are in none. Always true for everything().
Task<Result<bool>> contains_any(MasterCore* core, TreeScope scope, std::vector<InodeId> inodes);

}  // namespace cairn
