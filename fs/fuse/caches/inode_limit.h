// InodeLimit limits how many inodes the kernel keeps. The kernel keeps them as long as it has memory, and each also
// takes memory in the mount. Above `most`, the kernel is asked to drop the least recently used ones.
//
// Event-loop thread only.
#pragma once

#include "common/runtime/task_group.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/caches/notifier.h"

namespace cairn {

class InodeLimit {
 public:
  InodeLimit(KernelInodes& inodes, Notifier& notifier, TaskGroup& tasks, size_t most)
      : inodes_(inodes), notifier_(notifier), tasks_(tasks), most_(most) {}

  // Call it after answers that contain inodes.
  void check();

 private:
  Task<void> let_go_of_old();

  KernelInodes& inodes_;
  Notifier& notifier_;
  TaskGroup& tasks_;
  size_t most_;
  bool letting_go_ = false;
};

}  // namespace cairn
