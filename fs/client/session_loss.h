// SessionLoss cleans up after the masters have ended this mount's session. All leases and locks are lost, also data
// that was not durable, and everything that the kernel has cached.
//
// Event-loop thread only.
#pragma once

#include "common/runtime/task_group.h"
#include "fs/client/access_times.h"
#include "fs/client/cache/range_cache.h"
#include "fs/client/file_locks.h"
#include "fs/client/inodes.h"
#include "fs/client/kernel_reset.h"
#include "fs/client/local_files.h"
#include "fs/client/master/grant_pool.h"
#include "fs/client/master/journal.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/names.h"
#include "fs/client/takeover.h"
#include "fs/client/trees/order_taker.h"

namespace cairn {

class SessionLoss {
 public:
  struct Parts {
    KernelReset& kernel_reset;
    LeaseKeeper& leases;
    FileLocks& locks;
    GrantPool& grants;
    RangeCache& ranges;
    AccessTimes& access_times;
    Journal& journal;
    Inodes& inodes;
    Names& names;
    LocalFiles& files;
    OrderTaker& orders;
    Takeover& takeover;
    TaskGroup& tasks;
  };
  explicit SessionLoss(Parts parts) : parts_(parts) {}

  // Call when a new session is open. No request may use it before this completes.
  Task<void> run();

 private:
  const Parts parts_;
};

}  // namespace cairn
