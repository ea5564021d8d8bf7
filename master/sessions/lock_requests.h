// LockRequests: requests that wait at the leader for a file lock (docs/decisions/008-locks.md). Keeps their order,
// detects deadlocks, and knows which sessions are about to use an inode's locks.
//
// A request whose lock has become free gets its *turn*: it is answered, but stays in the queue until its session has
// set the lock. So a busy program cannot take the lock again and again before a distant mount can.
//
// Not part of the log: clients ask a new leader again. Loop thread only. Lives for one term.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "common/base/metrics.h"
#include "common/locks/lock_waits.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/core/core.h"
#include "master/sessions/lapses.h"
#include "master/sessions/recalls.h"

namespace cairn {

class LockRequests {
 public:
  LockRequests(MasterCore& core, Recalls& recalls, Lapses& lapses);
  ~LockRequests() { waiting_.set(0); }

  using Interests = std::multiset<std::pair<InodeId, SessionId>>;
  struct EndInterest {
    Interests::iterator place;
    void operator()(Interests* all) const { all->erase(place); }
  };
  // While this object exists, no other session gets the right to decide about the inode's locks. A session that already
  // has it holds the inode exclusively; Recalls::wait_written() makes it hand over its locks.
  using Interest = std::unique_ptr<Interests, EndInterest>;
  Interest interest(InodeId inode, SessionId session) {
    return {&interested_, EndInterest{interested_.insert({inode, session})}};
  }
  // Another session has a lock on the inode, waits for one, or is about to get one.
  bool locked_elsewhere(InodeId inode, SessionId session) const;

  // Waits until the lock may be free, the wait is cancelled, or some seconds have passed.
  Task<Result<WaitLockReply>> wait(WaitLockRequest request, TimePoint deadline);
  void cancel(const CancelWaitRequest& request);

  // Ends the silent sessions whose locks conflict with `wanted`, and waits until they have ended or returned.
  Task<Result<void>> need_silent_holders(InodeId inode, FileLock wanted, TimePoint deadline);

  // Call this just before `wanted` is proposed. Waits for at most a second, while it would overtake another session's
  // turn, or one that a release is about to begin.
  Task<void> wait_for_turns(InodeId inode, FileLock wanted);
  // Keep the result while a release of locks is being logged.
  [[nodiscard]] Interest releasing(InodeId inode) { return {&releases_, EndInterest{releases_.insert({inode, {}})}}; }
  // The session has tried to set this owner's lock. No owner: it has reported all its locks.
  void end_turns(InodeId inode, SessionId session, std::optional<uint64_t> owner);

  // Call this when the inode's locks have changed.
  void changed(InodeId inode);
  // For a session that has ended, fallen silent, or got a new process. Looks at all other waits again.
  void drop_waits(SessionId session);

  std::vector<FileLock> waiting(InodeId inode) const { return waits_.of_inode(inode); }  // in the order of the queue
  std::vector<InodeId> waited_for() const { return waits_.inodes(); }

 private:
  Task<Result<void>> wait_in_queue(InodeId inode, LockWaits::Id id, std::shared_ptr<Condition> wake, TimePoint until);
  void need_awaited_holders(InodeId inode);
  void let_go(LockWaits::Id id);
  void begin_turn(LockWaits::Id id);
  Task<void> limit_turn(InodeId inode, LockWaits::Id id);
  bool would_overtake(InodeId inode, const FileLock& wanted) const;

  MasterCore& core_;
  Recalls& recalls_;
  Lapses& lapses_;
  LockWaits waits_;
  using Number = std::pair<SessionId, uint64_t>;  // of a request
  struct Waiter {
    std::shared_ptr<Condition> wake;  // shared with the request
    Number number;
    bool has_turn = false;
  };
  std::map<LockWaits::Id, Waiter> waiters_;
  std::map<Number, LockWaits::Id> numbers_;
  Interests interested_;
  Interests releases_;
  Condition changed_;
  Gauge& waiting_;
  Counter& deadlocks_;
  TaskGroup tasks_;
};

}  // namespace cairn
