// KernelOrigins names the callers of requests and the names of inodes, for lists of changes.
//
// Event-loop thread only. Its arguments must outlive it.
#pragma once

#include "fs/client/file_system.h"
#include "fs/fuse/activity/mount_activity.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/reply.h"

namespace cairn {

class KernelOrigins final : public OriginSource {
 public:
  KernelOrigins(const Clock& clock, const RequestGate& gate, KernelInodes& inodes, MountActivity& activity)
      : clock_(clock), gate_(gate), inodes_(inodes), activity_(activity) {}

  Origin caller_of(RequestId request) override;
  void set_name(Origin& origin, InodeId inode) override;

 private:
  const Clock& clock_;
  const RequestGate& gate_;
  KernelInodes& inodes_;
  MountActivity& activity_;
  uint32_t creator_ = 0;  // the thread that has last created something
  KernelInode::Place created_;
  TimePoint created_at_{};
};

}  // namespace cairn
