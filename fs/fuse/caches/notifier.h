// Notifier invalidates the kernel's cached entries when others change something (KernelCaches of fs/client), as
// described in docs/internals/protocol.md, "What the kernel keeps". Requests are still answered meanwhile, without
// timeouts for the recalled entries.
//
// Event-loop thread only. The channel must outlive stop().
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/caches/name_recalls.h"
#include "fs/fuse/caches/notifications.h"
#include "fs/fuse/caches/page_recalls.h"
#include "fs/fuse/caches/size_notices.h"

namespace cairn {

class Notifier final : public KernelCaches {
 public:
  // `give_up` is called once, when a notification has blocked too long.
  Notifier(World& world, KernelNotifications& kernel, KernelInodes& inodes, std::function<void()> give_up,
           NotifierOptions options = {});

  // Call it after INIT.
  void begin();
  // Instead, in a process that takes over: invalidates what the previous one was invalidating when it died.
  void forget_inherited(const std::function<bool(InodeId)>& has_lease);

  // Recalls.
  Task<void> forget_pages(InodeId inode) override;
  Task<void> forget_attributes(InodeId inode) override;
  Task<void> forget_owner(InodeId inode) override;
  Task<void> forget_name(InodeId directory, std::string name) override;
  Task<void> forget_names(InodeId directory) override;
  Task<void> forget_moved_names(InodeId id) override;
  Task<void> forget_everything() override;
  void creation_refused(InodeId id) override;
  bool knows(InodeId inode) const override;
  Task<void> drop_removed(std::vector<InodeId> inodes) override;

  // Not a recall: one of this mount's own operations has made the kernel's pages wrong.
  Task<void> drop_pages(InodeRef inode);
  // Drops pages that a WRITE has changed without the kernel's cache. No WRITE may be filling one of them in part.
  Task<void> drop_range(InodeRef inode, ByteRange range);

  // Drops the old name of a directory that another mount has moved. Does not wait long for the old parent's lock.
  Task<void> drop_moved(InodeId directory);

  // Makes the kernel forget those inodes that no program uses. Returns false if the kernel does not support it (before
  // 6.18).
  Task<bool> let_go(std::vector<InodeId> inodes);

  // See PageRecalls::read_may_begin().
  Task<void> read_may_begin(InodeRef inode, ByteRange range) { return pages_.read_may_begin(std::move(inode), range); }

  Task<void> wait_until_applied(InodeRef inode, LateAnswer late);

  SizeNotices& sizes() { return sizes_; }
  std::vector<InodeId> blocked_inodes() const { return notifications_.blocked_inodes(); }

  size_t under_way() const { return under_way_; }
  // Waits until no recall is under way. The connection must still be served, or have been aborted.
  Task<void> stop();

 private:
  class UnderWay;

  Task<void> drop_attributes(InodeRef inode);
  Task<void> drop_pages_and_attributes(InodeRef inode);
  Task<void> drop_known(std::shared_ptr<std::vector<InodeId>> inodes);

  World& world_;
  KernelInodes& inodes_;
  Gauge& waiting_;
  size_t under_way_ = 0;
  Condition idle_;
  PageRecalls pages_;
  SizeNotices sizes_;
  NameRecalls names_;
  Notifications notifications_;  // last: its tasks use the others
};

}  // namespace cairn
