// ChangeReaders answers the readers of lists of changes, and lets them wait. It reads each new record once, and wakes
// only the readers that the record concerns. The others only get a new position. Readers take no lease, recall none,
// and share one thread.
//
// Loop thread only. Lives for one term.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/changes/change_page.h"
#include "master/core/core.h"

namespace cairn {

class ChangeReaders {
 public:
  explicit ChangeReaders(MasterCore& core) : core_(core), tasks_(core.world().executor(), core.world().clock()) {}

  Task<Result<ReadChangesReply>> read(ReadChangesRequest request, ExportedTops exports, TimePoint deadline);

 private:
  struct Waiter {
    explicit Waiter(Executor& executor) : wake(executor) {}
    InodeId top;  // this and the next: as in ReadStart
    std::vector<InodeId> above;
    ChangePosition position;  // no earlier record concerns it
    bool woken = false;
    Condition wake;
  };
  // What the records [from, end) of one list concern.
  struct News {
    uint64_t list = 0, from = 0, end = 0;
    bool concerns_all = false;
    std::set<InodeId> directories;  // with changes below them
    std::set<InodeId> changed;      // directories whose own changes concern the readers below them
  };
  static News scan(const Machine& machine, InodeId top, uint64_t from);
  static void tell(Waiter& waiter, const News& news);

  // Returns the position from which the reader must continue.
  Task<ChangePosition> wait(ListedPage page, TimePoint until);
  Task<void> follow_lists();
  Task<void> follow(InodeId top, ChangePosition from);

  MasterCore& core_;
  std::vector<std::weak_ptr<Waiter>> waiters_;  // each belongs to its request
  bool following_ = false;
  bool has_new_waiter_ = false;
  TaskGroup tasks_;
};

}  // namespace cairn
