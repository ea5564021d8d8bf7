// KernelReset invalidates all of the kernel's caches after a session has ended or written data was lost. Until that is
// complete, a record in the StateMemory makes the mount's next process repeat it.
//
// Event-loop thread only. Its tasks run in the client's TaskGroup.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/client/state/state_memory.h"
#include "fs/client/view.h"

namespace cairn {

class KernelReset {
 public:
  KernelReset(World& world, StateMemory& memory, Inodes& inodes, View& view, TaskGroup& tasks)
      : world_(world), memory_(memory), inodes_(inodes), view_(view), tasks_(tasks), kernel_forgot_(world.executor()) {}

  // Writes the record. Call it before anything that may commit the StateMemory, and then call run().
  void prepare();
  // Begins to invalidate the caches, and waits up to a second for the end.
  Task<void> run();
  // Whether the kernel may still have dirty pages from a session that has ended.
  bool pending() const { return forgetting_ > 0 || deferred_; }

  // ---- in a process that takes over: the kernel's caches cannot be invalidated before kernel_is_served()
  void restore();
  // Invalidates all of them then.
  void forget_when_served();
  // Drops one file's pages then. Until that is complete, Inode::pages_void is set.
  void forget_when_served(Inode& file);
  void kernel_is_served();

 private:
  Task<void> forget_in_kernel(std::shared_ptr<bool> done);
  Task<void> drop_void_pages();

  World& world_;
  StateMemory& memory_;
  Inodes& inodes_;
  View& view_;
  TaskGroup& tasks_;
  uint32_t forgetting_ = 0;  // number of ended sessions whose pages the kernel is still dropping
  bool served_ = true;
  bool deferred_ = false;  // forget_when_served()
  Record record_;          // KeptForgetting
  std::vector<InodeId> void_files_;
  Record void_record_;  // KeptForgetting: the next process does not know these files, and drops everything
  Condition kernel_forgot_;
};

}  // namespace cairn
