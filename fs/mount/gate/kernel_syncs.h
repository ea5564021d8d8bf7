// KernelSyncs keeps one rule: either the kernel waits for a mount's data in `sync`, `syncfs` and `umount`, or the mount
// defers nothing. It gives the mount a SyncGate where that is possible. Otherwise it chooses `names=sync`.
//
// Event-loop thread only. Destroy it before the session and the file system.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/runtime/real_world.h"
#include "fs/mount/gate/durable_wait.h"
#include "fs/mount/gate/sync_gate.h"
#include "fs/mount/run_mount.h"
#include "fs/mount/session.h"

namespace cairn {

class KernelSyncs {
 public:
  // `options` must outlive it. `chose_sync_names` gets the reason, as a clause.
  KernelSyncs(RealWorld& world, MountOptions& options, std::function<void(const std::string&)> chose_sync_names);

  // Creates the gate, or continues that of the previous process, and sets ClientOptions::names_local. Call it before
  // anything waits for a master, because a `sync` may be waiting for the gate.
  Task<void> open_gate();
  // Call it before the session serves a request.
  void connect(FileSystem& file_system, FuseSession& session);
  // Mounts on the gate if the kernel allows that, or else without it.
  Task<Result<void>> mount(FuseSession& session);
  GateFiles gate_files() const { return gate_ ? gate_->device().files() : GateFiles(); }
  // Since Linux 6.18, each `sync` sends SYNCFS until the mount has refused that once. A stopped process would block it,
  // even without any data.
  Task<void> refuse_syncfs(BlockingPool& pool);
  // Call it when the kernel's connection has ended.
  Task<void> stop();

 private:
  Task<Result<std::unique_ptr<GateDevice>>> find_device();
  Task<void> wait_at_unmount();
  Task<void> drop_gate();
  void lack_gate(const std::string& why);
  void sync_names(const std::string& why);

  RealWorld& world_;
  MountOptions& options_;
  std::function<void(const std::string&)> chose_sync_names_;
  FileSystem* file_system_ = nullptr;
  DurableWait wait_;
  std::unique_ptr<SyncGate> gate_;
};

}  // namespace cairn
