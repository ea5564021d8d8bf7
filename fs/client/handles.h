// Handles: the open handles of this mount, and the errors that each must still return. One EIO from write or fsync
// reports everything that the handle has lost until then: data, locks, and changes of the file in the journal.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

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
    bool needs_lock = false;  // it cannot change the file until it has taken a lock again
    std::optional<ErrorCode> earlier_error;  // not from the inode's writer, and not reported yet
    bool knows_changes_lost = false;         // it has returned EIO since Inode::changes_lost was set
    bool may_be_in_call = false;             // see FileSystem::write_may_continue()
    bool after_loss = false;                 // it was opened while Inode::data_lost was set
    Id id = 0;
    Record record;
  };

  explicit Handles(StateMemory& memory) : memory_(memory) {}

  Id add(Inode& inode, OpenFlagsFs flags);
  Handle* find(Id id);  // null if it does not exist; may be removed during any co_await
  void remove(Id id);
  const std::unordered_map<Id, InodeId>& in_snapshots() const { return in_snapshots_; }
  std::set<InodeId> mappable() const;  // files that programs can change through a mapping

  // The error that this handle must still return, which then counts as returned.
  Result<void> unseen_error(Handle& handle);
  Result<void> unseen_error(Id id);
  // The same for a close, after which the error stays: a child process closes inherited descriptors without looking.
  Result<void> peek_error(Id id);
  // The caller returns `error` in place of the newest write error, so the handle must not return that again.
  void error_told(Id id, const Error& error);
  // The same two for a write. If it may continue a call, the error does not count as returned.
  Result<void> unseen_error_of_write(Handle& handle);
  void write_error_told(Id id, const Error& error);
  void write_may_continue(Id id, bool may_continue);
  // Call when a session has ended. Earlier errors do not cover its losses.
  void session_lost();
  void locks_lost(const std::vector<FileLock>& locks, const std::set<Id>& handles);  // of one file
  void lock_taken(Id id);
  // Returns whether the handle must report lost locks, which then counts as reported. Lost data does not: a program
  // that only takes its lock again must not get a successful fsync.
  bool take_locks_lost(Handle& handle);
  // Likewise for a truncation, which also fails while the handle needs a lock.
  Result<void> check_locks(Id id);
  // Whether a change may still be made after its waits, in which the handle may have lost its locks. If not, `why_not`
  // becomes the error.
  bool may_change(Id id, const FileSystem::StillWanted& wanted, Result<void>& why_not);

  // ---- for the mount's next process
  // Call it when the inode's writer has a new error.
  void keep_errors(InodeId inode);
  void restore(Inode& inode, const KeptHandle& kept, Record record);
  // Data that the previous process had accepted for the inode is lost.
  void writes_lost(const Inode& inode);

 private:
  // Reports an error to the handles that can write to files in this directory, or may do so. 0: in any directory.
  void fail_writers_in(InodeId directory);
  // Returns whether the handle's call had parts before. The next write then begins a new call.
  bool end_call(Handle& handle);
  void keep(Handle& handle);

  StateMemory& memory_;
  std::unordered_map<Id, Handle> handles_;
  std::unordered_map<Id, InodeId> in_snapshots_;  // the handles of files in snapshots
  Id next_ = 1;
};

}  // namespace cairn
