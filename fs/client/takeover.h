// Takeover continues the work of a mount's previous process from the StateMemory: its session, leases, open files,
// locks, unanswered changes and unsynced writes (docs/decisions/022-replacing-the-mount-process.md).
//
// Event-loop thread only.
#pragma once

#include <deque>
#include <map>

#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "fs/client/file_locks.h"
#include "fs/client/file_system.h"
#include "fs/client/handles.h"
#include "fs/client/inodes.h"
#include "fs/client/kernel_reset.h"
#include "fs/client/local_files.h"
#include "fs/client/master/grant_pool.h"
#include "fs/client/master/journal.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/state/effects.h"
#include "fs/client/state/state_memory.h"
#include "fs/client/trees/order_taker.h"
#include "fs/client/withheld_files.h"
#include "fs/client/write/kept_writes.h"

namespace cairn {

class Takeover {
 public:
  struct Parts {
    World& world;
    const ClientOptions& options;
    StateMemory& memory;
    Effects& effects;
    KernelReset& kernel_reset;
    MasterLink& master;
    LeaseKeeper& leases;
    FileLocks& locks;
    GrantPool& grants;
    Journal& journal;
    Inodes& inodes;
    Jobs& jobs;
    Handles& handles;
    WithheldFiles& withheld;
    LocalFiles& files;
    OrderTaker& orders;
  };
  explicit Takeover(Parts parts);

  // Fills the client's tables from the memory. Sends nothing.
  void restore();
  // Continues the session, and completes what the previous process had begun. If that is impossible before the
  // deadline of a request, the session ends, and the losses are reported as usual (SessionLoss).
  Task<void> resume();
  // The session has ended, and with it everything that is not yet completed.
  void lost();
  // Whether the previous process has left changes of this file that no writer has yet.
  bool has_writes(InodeId inode) const { return writes_.contains(inode); }

  // Recalls must wait for this after restore(): until then, nothing can invalidate the kernel's caches.
  Task<void> wait_for_kernel();
  bool waits_for_kernel() const { return waits_for_kernel_; }
  // The same for a recall, except while the masters withhold time until it is answered.
  // Returns true in that case: the handler must then leave the kernel alone, whose requests may be waiting for time.
  Task<bool> wait_to_answer(Recall recall);
  void time_is_withheld();
  void kernel_is_served();

 private:
  void restore_inodes();
  void restore_writes();
  bool may_answer_early(const Recall& recall) const;
  Task<Result<void>> complete(Deadline deadline);
  Task<Result<void>> learn_outcome(KeptChange change, Deadline deadline);
  Task<Result<void>> resume_writes(Deadline deadline);
  std::vector<Author> authors_of(const InheritedWrites& writes);
  void lose_writes(InodeId inode, const InheritedWrites& writes, const char* reason);

  const Parts parts_;
  std::map<InodeId, InheritedWrites> writes_;
  std::deque<Using> written_;  // their leases must not be returned
  bool waits_for_kernel_ = false;
  bool time_withheld_ = false;
  Condition kernel_served_;  // also notified by time_is_withheld()
};

}  // namespace cairn
