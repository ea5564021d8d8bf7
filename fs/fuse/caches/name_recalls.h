// NameRecalls makes the kernel look names up again, as described in docs/internals/protocol.md, "What the kernel
// keeps". It ends the timeout of a name (FUSE_EXPIRE_ONLY), or waits until the timeout has expired.
//
// A recall comes before the change, which may still fail. So a recall never drops a name: the kernel would unmount all
// filesystems below it, and empty their directories' page cache. FUSE_NOTIFY_INC_EPOCH does that to the whole mount.
//
// A notification about a name waits for the directory's lock, which the kernel holds while this mount changes names
// there. Such a change may wait for another mount, which may wait for this recall. The timeout ends that deadlock.
//
// Event-loop thread only.
#pragma once

#include <optional>
#include <string>

#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/caches/notifications.h"

namespace cairn {

class NameRecalls {
 public:
  NameRecalls(World& world, KernelNotifications& kernel, Notifications& notifications, KernelInodes& inodes);

  // When these complete, the kernel asks before it uses the names again. The caller must prevent new timeouts.
  // `at_most`: the timeouts that matter end by then.
  Task<void> expire(InodeRef directory, std::string name, TimePoint at_most = kNever);
  Task<void> expire_all_in(InodeRef directory);
  Task<void> expire_names_of(InodeRef inode, TimePoint at_most = kNever);
  Task<void> expire_everything();

  // Drops the names that the kernel still has for a file that was really removed. Skips busy directories.
  Task<void> drop_names_of(InodeRef gone);
  // Drops the old name of a directory that was really moved, even if its old parent is busy: no later call would.
  Task<void> drop_old_name(InodeRef moved);

  // Waits until the kernel has applied the answer to a change of names in the directory, because it holds the lock
  // until then. `name` must be one that it knows there. Returns false if it was not possible to wait for the lock.
  Task<bool> wait_for_lock(InodeRef directory, std::string name);

 private:
  // Returns the kernel's answer, or none if the notification was left alone behind a request of this mount. Without
  // `expire`, the caller must check that the directory has no other notification.
  Task<std::optional<int>> try_name(InodeRef directory, std::string name, bool expire);
  bool would_block(const KernelInode& directory) const;
  bool stopping() const { return notifications_.tasks().stop_requested(); }

  Clock& clock_;
  KernelNotifications& kernel_;
  Notifications& notifications_;
  KernelInodes& inodes_;
  Condition calls_;  // a notification has returned, or was left alone
};

}  // namespace cairn
