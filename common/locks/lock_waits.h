// LockWaits: the requests that wait for file locks. Decides in which order they get them, and finds deadlocks.
//
// Pure. It does not store locks: callers pass those of an inode (InodeLocks). Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "common/locks/inode_locks.h"

namespace cairn {

class LockWaits {
 public:
  using Id = uint64_t;
  struct Wait {
    InodeId inode;
    FileLock lock;
    uint64_t place = 0;  // lower ones go first
  };

  // Adds a request at `place`, or after all others if that is 0.
  Id add(InodeId inode, const FileLock& lock, uint64_t place);
  void remove(Id id);
  // The request keeps its place, but its owner no longer counts as waiting for in_a_circle().
  void wake(Id id);
  const Wait* find(Id id) const;

  // The requests that can all be granted now, in the order of their places. Those that conflict with an earlier one in
  // this list are left out.
  std::vector<Id> free_now(InodeId inode, InodeLocks locks) const;
  // Whether the request completes a deadlock: its owner waits for another, which waits for another, ..., which waits
  // for its owner. Only fcntl locks count.
  using LocksOf = std::function<InodeLocks(InodeId)>;
  bool in_a_circle(Id id, const LocksOf& locks_of) const;

  std::vector<InodeId> inodes() const;
  std::vector<FileLock> of_inode(InodeId inode) const;  // in the order of their places
  std::vector<Id> queue_of(InodeId inode) const;        // likewise
  size_t of_session(SessionId session) const;
  bool others_wait(InodeId inode, SessionId session) const;
  size_t size() const { return waits_.size(); }
  void clear();

 private:
  Id last_ = 0;
  uint64_t last_place_ = 0;
  std::map<Id, Wait> waits_;
  std::map<InodeId, std::set<std::pair<uint64_t, Id>>> queues_;  // by place
  std::map<LockOwner, std::set<Id>> owners_;                     // that wait for fcntl locks
  std::map<SessionId, size_t> sessions_;
};

}  // namespace cairn
