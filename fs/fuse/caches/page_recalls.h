// PageRecalls makes the kernel drop pages of a file, as described in docs/internals/protocol.md, "What the kernel
// keeps". It does not wait for a page that one of this mount's own unanswered WRITEs fills in part: that WRITE may wait
// for another mount, which may wait for this recall.
//
// Event-loop thread only.
#pragma once

#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "fs/fuse/caches/kernel_inode.h"
#include "fs/fuse/caches/notifications.h"

namespace cairn {

class PageRecalls {
 public:
  PageRecalls(World& world, Notifications& notifications)
      : clock_(world.clock()), notifications_(notifications), passes_(world.executor()) {}

  // Drops all pages. Returns whether the kernel knows the inode; if so, its attributes are dropped, too.
  Task<bool> drop_all(InodeRef inode);
  // No WRITE may be filling a page of the range in part.
  Task<void> drop_range(InodeRef inode, ByteRange range);
  // Await this before a READ of the range starts: it waits while a pass over the pages holds new READs back.
  Task<void> read_may_begin(InodeRef inode, ByteRange range);

 private:
  Task<bool> pass_over(InodeRef inode, std::vector<ByteRange> ranges);

  const Clock& clock_;
  Notifications& notifications_;
  Condition passes_;  // a pass has ended, or lets READs through
};

}  // namespace cairn
