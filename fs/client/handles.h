// Handles: the open handles of this mount. It passes events and calls to their FileLosses::Handle, and stores each
// change for the mount's next process. A call with an unknown handle does nothing, and succeeds.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <set>
#include <unordered_map>
#include <vector>

#include "fs/client/file_losses.h"
#include "fs/client/file_system.h"
#include "fs/client/inode.h"

namespace cairn {

class Handles {
 public:
  using Id = FileSystem::HandleId;
  struct Handle {
    Inode& inode;  // exists as long as the handle
    OpenFlagsFs flags;
    FileLosses::Handle losses;
    Id id = 0;
    Record record;
  };

  explicit Handles(StateMemory& memory) : memory_(memory) {}

  // The handle of a `request` outlives this process only from answering() on. Before, the next process repeats the
  // request, and would never get a release for this handle.
  Id add(Inode& inode, OpenFlagsFs flags, RequestId request = 0);
  void answering(RequestId request);
  // Adds a handle of the mount's previous process.
  void restore(Inode& inode, const KeptHandle& kept, Record record);
  Handle* find(Id id);  // null if it does not exist; may be removed during any co_await
  void remove(Id id);
  const std::unordered_map<Id, InodeId>& in_snapshots() const { return in_snapshots_; }
  std::set<InodeId> mappable() const;  // files that programs can change through a mapping
  bool has_mappable() const;

  // ---- calls, as in FileLosses::Handle
  Result<void> check(Id id, FileLosses::Call call);
  Result<void> report(Id id, FileLosses::Call call);
  void write_returns(Id id, const Error& error);
  void write_may_continue(Id id, bool may_continue);
  Result<void> end_fsync(Id id, bool data_lost);
  void lock_set(Id id, bool unlocked);
  // Whether a change may still be made after its waits, in which the handle may have lost its locks. If not, `why_not`
  // becomes the error.
  bool may_change(Id id, FileLosses::Call call, const FileSystem::StillWanted& wanted, Result<void>& why_not);

  // ---- events
  void session_lost();
  // The locks belong to one file. `sessions_lapse`: the handles cannot change it until their next lock call. Otherwise
  // every short silence would stop programs that lock only once.
  void locks_lost(const std::vector<FileLock>& locks, const std::set<Id>& handles, bool sessions_lapse);
  void write_failed(InodeId inode, const Error& error);
  // Data that the previous process had accepted for the inode is lost.
  void writes_lost(InodeId inode);

 private:
  // Calls `step` with the handle's losses, and stores them if they have changed.
  template <class Step>
  void update(Handle* handle, const Step& step);
  // Reports an error to the handles that can write to files in this directory, or may do so. 0: in any directory.
  void fail_writers_in(InodeId directory);

  StateMemory& memory_;
  std::unordered_map<Id, Handle> handles_;
  std::unordered_map<Id, InodeId> in_snapshots_;  // the handles of files in snapshots
  std::unordered_map<RequestId, Id> unanswered_;
  Id next_ = 1;
};

}  // namespace cairn
