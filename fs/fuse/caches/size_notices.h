// SizeNotices gives the kernel the size of a file that another mount or thread has extended.
//
// The kernel ignores the answer to GETATTR if an invalidation, a write or another answer overtakes it. A read then
// stops at the old end, and a mapping gets SIGBUS there. The kernel never ignores a notice (Notification::Kind::kSize),
// so the mount sends one before that answer.
//
// Event-loop thread only.
#pragma once

#include "common/runtime/sync.h"
#include "fs/fuse/caches/kernel_inode.h"
#include "fs/fuse/caches/notifications.h"
#include "fs/fuse/caches/page_recalls.h"

namespace cairn {

class SizeNotices {
 public:
  SizeNotices(World& world, Notifications& notifications, PageRecalls& pages)
      : notifications_(notifications), pages_(pages), finished_(world.executor()) {}

  // Extends the file in the kernel to its current `size`. Returns false if it had to wait for another notice instead:
  // get the size again, and repeat the call.
  Task<bool> extend(InodeRef inode, uint64_t size);
  // Waits for the notice that is under way. Call it before answering a truncation, which a late notice would undo.
  Task<void> wait(InodeRef inode);

 private:
  Task<void> send(InodeRef inode, uint64_t size);

  Notifications& notifications_;
  PageRecalls& pages_;
  Condition finished_;
};

}  // namespace cairn
