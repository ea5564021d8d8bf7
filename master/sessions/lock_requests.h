// LockRequests: requests that wait at the leader for a file lock (docs/decisions/008-locks.md). Keeps their order,
// detects deadlocks, and knows which sessions are about to use an inode's locks.
//
// Not part of the log: clients ask a new leader again. Loop thread only. Lives for one term.
#pragma once

#include <map>
#include <memory>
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
  Task<void> look_again(InodeId inode);

  MasterCore& core_;
  Recalls& recalls_;
  Lapses& lapses_;
  LockWaits waits_;
  std::map<LockWaits::Id, std::shared_ptr<Condition>> waiters_;  // shared with the requests that wait
  std::map<std::pair<SessionId, uint64_t>, LockWaits::Id> numbers_;
  Interests interested_;
  std::set<InodeId> looking_again_;
  Gauge& waiting_;
  Counter& deadlocks_;
  TaskGroup tasks_;
};

}  // namespace cairn
