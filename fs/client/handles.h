// Handles: the open handles of this mount, and the errors that each must still return. Each handle returns a write
// error, or the loss of its locks, once.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <unordered_map>

#include "fs/client/file_system.h"
#include "fs/client/inode.h"

namespace cairn {

class Handles {
 public:
  using Id = FileSystem::HandleId;
  struct Handle {
    Inode& inode;  // exists as long as the handle
    OpenFlagsFs flags;
    uint64_t errors_seen = 0;
    bool locks_lost = false;  // and not reported yet
    std::optional<ErrorCode> earlier_error;  // from a previous process, and not reported yet
    Id id = 0;
    Record record;
  };

  explicit Handles(StateMemory& memory) : memory_(memory) {}

  Id add(Inode& inode, OpenFlagsFs flags);
  Handle* find(Id id);  // null if it does not exist; may be removed during any co_await
  void remove(Id id) { handles_.erase(id); }

  // The error that this handle must still return, which then counts as returned.
  Result<void> unseen_error(Handle& handle);
  Result<void> unseen_error(Id id);
  // The caller returns the newest error itself, so the handle must not return it again.
  void error_told(Id id);
  void locks_lost(const std::set<Id>& handles);
  // Returns whether the handle must report lost locks, which then counts as reported.
  bool take_locks_lost(Handle& handle);

  // ---- for the mount's next process
  // Call it when the inode's writer has a new error.
  void keep_errors(InodeId inode);
  void restore(Inode& inode, const KeptHandle& kept, Record record);
  // Data that the previous process had accepted for the inode is lost.
  void writes_lost(const Inode& inode);

 private:
  void keep(Handle& handle);

  StateMemory& memory_;
  std::unordered_map<Id, Handle> handles_;
  Id next_ = 1;
};

}  // namespace cairn
