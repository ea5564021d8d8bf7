// SyncGate makes `sync` and `syncfs` wait until a mount's changes are durable. The kernel does not ask FUSE filesystems
// for that. But these calls end by writing the dirty pages of a mount's block device, and by waiting for them. So the
// mount is on a loop device, the *gate*, whose file this process serves. A page of the gate is dirty whenever a change
// may not be durable, and its WRITE is answered after a sync (docs/decisions/072-the-sync-gate.md).
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "common/runtime/task_group.h"
#include "fs/mount/gate/durable_wait.h"
#include "fs/mount/gate/gate_device.h"

namespace cairn {

class SyncGate {
 public:
  // `aborted` is called if the gate stops working.
  SyncGate(World& world, std::unique_ptr<GateDevice> device, DurableWait& wait, std::function<void()> aborted);

  const GateDevice& device() const { return *device_; }
  // Call it before the first request. A clean gate has reported the losses of the previous process.
  void skip_reported_losses() {
    if (!device_->is_dirty() && device_->waiting_write() == 0) losses_reported_ = wait_.backlog().losses;
  }
  // Call it before answering a request that may have changed something.
  void before_answer();
  // Call it after DurableWait::end(). Leaves no dirty page behind, for which the kernel would log an error.
  Task<void> stop();

 private:
  void make_dirty();
  Task<void> answer_write();
  Task<void> clean_when_durable();

  const std::unique_ptr<GateDevice> device_;
  DurableWait& wait_;
  uint64_t losses_reported_ = 0;
  bool is_busy_ = false;  // there was a change since clean_when_durable() has looked
  bool is_cleaning_ = false;
  bool is_stopping_ = false;
  TaskGroup tasks_;
};

}  // namespace cairn
