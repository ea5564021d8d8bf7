// ObjectLocks: only one operation at a time may create, remove or rename a name, or change an inode. So what the leader
// finds out about them still holds when the command is applied. MetaMutations lets a few operations go first
// (docs/decisions/007-recalls.md).
//
// An answer to a recall must never need these locks, because an operation that holds them may be waiting for it. Loop
// thread only.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "master/core/core.h"
#include "master/core/keyed_locks.h"

namespace cairn {

class ObjectLocks {
 public:
  explicit ObjectLocks(MasterCore& core)
      : core_(core), names_(core.world().executor()), inodes_(core.world().executor()) {}

  using Name = std::pair<InodeId, std::string>;  // a name in a directory
  // Lock names before inodes.
  struct Held {
    KeyedLocks<Name>::Holds names;
    KeyedLocks<InodeId>::Holds inodes;
  };
  Task<Result<void>> lock_names(std::vector<Name> names, Held& held, TimePoint deadline);
  // The leader must know all their holders (Unreported), or a commit that a recall needs could queue behind the caller.
  Task<Result<void>> lock_inodes(std::vector<InodeId> inodes, Held& held, TimePoint deadline);
  // The inode that a locked name refers to. Only fails if the log does. For other errors it returns no inode: the
  // machine reports the right error when the command is applied.
  Task<Result<Attributes>> find(InodeId parent, std::string name);

 private:
  MasterCore& core_;
  KeyedLocks<Name> names_;
  KeyedLocks<InodeId> inodes_;
};

}  // namespace cairn
