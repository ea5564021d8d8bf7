// Handles: the open handles of this mount, with their errors and fences (docs/consistency.md, "Write errors"). It
// decides whom a loss fences, and stores each change for the mount's next process.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <unordered_map>

#include "fs/client/author.h"
#include "fs/client/file_system.h"
#include "fs/client/inode.h"
#include "fs/client/jobs.h"

namespace cairn {

class Handles {
 public:
  using Id = FileSystem::HandleId;
  struct Handle {
    Inode& inode;  // exists as long as the handle
    OpenFlagsFs flags;
    Id id = 0;
    JobId opener = kNoJob;
    JobId locker = kNoJob;     // the last job that has locked through it
    bool is_fenced = false;    // forever
    Id first_after_fence = 0;  // of the handles that this process has opened since
    bool outlives_process = true;
    std::optional<Error> error = {};  // the file's latest write error, until a write or fsync has returned it
    Record record = {};
  };

  Handles(StateMemory& memory, Jobs& jobs) : memory_(memory), jobs_(jobs) {}

  // The handle of a `request` outlives this process only from answering() on. Before, the next process repeats the
  // request, and would never get a release for this handle.
  Id add(Inode& inode, OpenFlagsFs flags, JobId opener, RequestId request = 0);
  void answering(RequestId request);
  // For a handle that the kernel does not know, and so would never release.
  void end_with_process(Id id);
  // Adds a handle of the mount's previous process.
  void restore(Inode& inode, StateMemory::Found<KeptHandle> found);
  Handle* find(Id id);  // null if it does not exist; may be removed during any co_await
  void remove(Id id);
  const std::unordered_map<Id, InodeId>& in_snapshots() const { return in_snapshots_; }
  std::set<InodeId> mappable() const;  // files that programs can change through a mapping
  bool has_mappable() const;

  // ---- calls. An unknown handle has no error and no fence.
  // The job that waits for `request`, or else the one that has opened the handle.
  Author author(RequestId request, Id id = 0);
  // Fails if the job or the handle is fenced. Call it again after each wait, directly before the change.
  Result<void> check_fence(Author by);
  // Also fails with the handle's write error.
  Result<void> check(Author by);
  // Likewise, but that error then counts as reported.
  Result<void> report(Author by);
  // A program receives another error from a write, in place of the handle's.
  void write_returns(Id id);
  // Whether a change of the content may still be made after its waits. If so, it counts as the author's. If not,
  // `why_not` becomes the error.
  bool may_change(Author by, const FileSystem::StillWanted& wanted, Result<void>& why_not);
  void will_lock(Author by);

  // ---- events
  void write_failed(InodeId inode, const Error& error);
  void data_lost(InodeId inode, std::span<const Author> authors, Id opened_before = UINT64_MAX);
  void change_lost(InodeId inode, JobId job) { fence({.job = job}, inode, "a change"); }
  // The locks that were set through these handles.
  void locks_lost(const std::set<Id>& handles);

 private:
  void keep(Handle& handle);
  // `what`: the loss of `inode`, for the log.
  void fence(Author by, InodeId inode, std::string_view what);

  StateMemory& memory_;
  Jobs& jobs_;
  std::unordered_map<Id, Handle> handles_;
  std::unordered_map<Id, InodeId> in_snapshots_;  // the handles of files in snapshots
  std::unordered_map<RequestId, Id> unanswered_;
  Id next_ = 1;
  uint64_t losses_without_group_ = 1;  // see Author
};

}  // namespace cairn
