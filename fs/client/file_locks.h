// FileLocks manages the file locks of programs on this mount (docs/decisions/008-locks.md). While the mount holds the
// inode's exclusive lease and no other session has locks on the inode, it decides about locks itself, without a
// message, and short waits stay here. Otherwise the master decides.
//
// Event-loop thread only. Before destroying it, close the MasterLink and await stop().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "common/base/metrics.h"
#include "common/locks/inode_locks.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"

namespace cairn {

class FileLocks {
 public:
  using HandleId = FileSystem::HandleId;

  FileLocks(World& world, MasterLink& master, LeaseKeeper& leases);
  // `want` takes the inode's exclusive lease in the background. Called when this would save requests for locks.
  void set_want_lease(std::function<void(InodeId)> want) { want_lease_ = std::move(want); }
  // `callback` gets the handles through which the lost locks of one file were set.
  using OnLost = std::function<void(const std::set<HandleId>&)>;
  void on_lost(OnLost callback) { on_lost_ = std::move(callback); }
  Task<void> stop() { return tasks_->stop(); }
  void abandon() { tasks_.reset(); }  // instead of stop(), for a simulated crash

  // Like FileSystem::set_lock() and the functions after it. set() returns kSessionEnded if the session was replaced
  // meanwhile. The lock is then not set, and handles that have lost locks are fenced (Handles::locks_lost()).
  Task<Result<void>> set(InodeId inode, HandleId handle, FileLock lock, std::shared_ptr<LockWait> wait);
  Task<Result<std::optional<FileLock>>> test(InodeId inode, FileLock lock);
  Task<void> release_owner(InodeId inode, uint64_t owner);
  Task<void> release_handle(InodeId inode, HandleId handle);
  bool any(InodeId inode) const;

  // Call before the exclusive lease is lowered or returned. Reports all locks to the master, which then decides.
  Task<void> hand_over(InodeId inode);
  // Whether locks need the exclusive lease, or did so until a moment ago.
  bool keeps_lease(InodeId inode) const;
  // Drops the state of inodes without locks, and returns them: locks no longer need their leases. Call regularly.
  std::vector<InodeId> forget_unused();

  // An administrator has removed all locks of the inode.
  Task<void> broken(InodeId inode);
  // All locks have ended with the session.
  void lost();

  // Takes over the locks of the previous process. `is_open`: whether a handle still exists.
  void restore(const std::function<bool(HandleId)>& is_open);
  // Reports them to the master, which may know older ones.
  void report_restored();

 private:
  // An inode that has locks on this mount, or had some a moment ago. The session in these locks is 0.
  struct State {
    explicit State(Executor& executor) : mutex(executor), changed(executor) {}
    InodeLocks mine;                              // as programs see them
    InodeLocks known;                             // as the master knows them
    std::map<uint64_t, std::set<HandleId>> used;  // by owner: the handles it has locked through; empty: being released
    Mutex mutex;                                  // held while the locks are changed
    Condition changed;                            // wakes the requests that wait here
    uint32_t users = 0;
    uint32_t waiting = 0;  // requests that wait at the master, which must then know all locks
    uint32_t alone = 0;    // consecutive answers without locks of other sessions
    uint32_t wait_first = 0;  // so many more requests wait at the master before they try to set their lock
    bool unsure = false;   // an answer was lost, so `known` may be wrong
    TimePoint last_use{};
    Record record;  // KeptLocks
  };
  // One call's place among the waiters.
  struct Queueing {
    TimePoint began{};
    uint64_t place = 0;  // at the master
    std::optional<uint64_t> turn = {};  // the number of a wait that the master has just answered
  };
  class Using;  // keeps a State while it is in use

  State* find(InodeId inode);
  // Call it after each change. Wakes the waiters, and records `locks` for the next process. These must not include any
  // that the master may have given to others.
  void keep(InodeId inode, State& state, const InodeLocks& locks);
  bool decides(InodeId inode, const State& state) const;
  // Call these with the state's mutex held. An optional result is the conflicting lock.
  Task<Result<std::optional<FileLock>>> try_set(InodeId inode, State& state, FileLock lock);
  // Returns whether the lock was set. If the wait was given up meanwhile, restores the owner's previous locks, `had`.
  Task<Result<bool>> attempt(InodeId inode, State& state, FileLock lock, std::vector<FileLock> had,
                             std::shared_ptr<LockWait> wait);
  Task<Result<std::optional<FileLock>>> set_at_master(InodeId inode, State& state, FileLock lock);
  Task<Result<void>> tell_all(InodeId inode, State& state);
  // Applies a change that the master may not know, because the program regards it as done. Reports it later.
  void apply_unsure(InodeId inode, State& state, const FileLock& lock);
  Task<void> put_back(InodeId inode, State& state, FileLock lock, std::vector<FileLock> had);
  // Releases `guard`, which holds the state's mutex, and waits until another attempt may succeed.
  Task<Result<void>> wait_for_turn(InodeId inode, State& state, Semaphore::Permit guard, FileLock lock,
                                   std::shared_ptr<LockWait> wait, Queueing& queueing);
  Task<Result<void>> wait_here(InodeId inode, State& state, FileLock lock, std::shared_ptr<LockWait> wait,
                               TimePoint until);
  Task<Result<void>> wait_at_master(InodeId inode, const FileLock& lock, std::shared_ptr<LockWait> wait,
                                    Queueing& queueing);
  Task<void> cancel_wait(uint64_t number);
  Task<void> release(InodeId inode, std::vector<uint64_t> owners);
  Task<void> tell_later(InodeId inode, std::optional<Duration> delay = {});
  void consider_lease(InodeId inode, State& state, const MutationReply& reply, uint64_t tenure);
  static std::set<HandleId> handles_of(const State& state);
  void lose(State& state);  // drops the programs' locks, and reports that

  World& world_;
  MasterLink& master_;
  LeaseKeeper& leases_;
  std::function<void(InodeId)> want_lease_;
  OnLost on_lost_;
  std::map<InodeId, State> states_;
  uint64_t next_wait_ = 1;
  Counter& here_;
  Counter& at_master_;
  std::unique_ptr<TaskGroup> tasks_;
};

}  // namespace cairn
