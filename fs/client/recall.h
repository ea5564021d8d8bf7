// RecallHandler handles recalls from the masters (docs/decisions/007-recalls.md): it writes back dirty data, and
// invalidates the recalled entries in this mount's cache and in the kernel's.
//
// Event-loop thread only. Its calls run in the LeaseKeeper's tasks, which must end before it is destroyed.
#pragma once

#include <functional>
#include <utility>

#include "common/proto/messages.h"
#include "common/runtime/task.h"
#include "common/runtime/world.h"
#include "fs/client/access_times.h"
#include "fs/client/cache/range_cache.h"
#include "fs/client/file_locks.h"
#include "fs/client/idle_leases.h"
#include "fs/client/inodes.h"
#include "fs/client/local_files.h"
#include "fs/client/master/journal.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/names.h"
#include "fs/client/takeover.h"
#include "fs/client/view.h"

namespace cairn {

class RecallHandler {
 public:
  struct Parts {
    World& world;
    LeaseKeeper& leases;
    FileLocks& locks;
    RangeCache& ranges;
    AccessTimes& access_times;
    Journal& journal;
    Inodes& inodes;
    Names& names;
    View& view;
    LocalFiles& files;
    Takeover& takeover;
    IdleLeases& idle_leases;
  };
  // Reports to the masters that the inode is open here (ops::tell_open).
  using TellOpen = std::function<Task<void>(Inode&)>;
  RecallHandler(Parts parts, TellOpen tell_open) : parts_(parts), tell_open_(std::move(tell_open)) {}

  // LeaseKeeper::Handler. Completes when the masters may continue.
  Task<void> handle(Recall recall);
  // LeaseKeeper::Forget. Runs before the lease is returned.
  Task<void> forget_lease(InodeId inode);
  // Whether a recall waits for written data, and the chunkservers have taken much data since the last call. Or it waits
  // for free space, or for a read whose chunkservers are away. `sent_bytes`: all that they have taken from this mount.
  // `queued`: instead, its data waits for a busy one.
  bool needs_time(uint64_t sent_bytes, bool queued);

 private:
  void forget_known(const Recall& recall);
  Task<void> write_stored(Inode& inode);
  Task<void> report_commits(InodeId inode);

  const Parts parts_;
  TellOpen tell_open_;
  uint64_t sent_bytes_ = 0;  // at the last needs_time()
};

}  // namespace cairn
