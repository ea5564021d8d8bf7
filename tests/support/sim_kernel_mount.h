// KernelMount is a mount's process with the real fs/fuse, connected to a SimKernel. For SimClusterOptions::on_mount:
//
//   options.kernels = true;
//   options.on_mount = [&](size_t i, World& world, FileSystem& fs) {
//     return std::make_unique<KernelMount>(world, fs, *cluster.kernel_node(i).program<SimKernel>());
//   };
#pragma once

#include <memory>
#include <string>

#include "fs/fuse/fuse_server.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_kernel.h"
#include "tests/support/sim_replayer.h"
#include "tests/support/sim_watchdog.h"

namespace cairn {

class KernelMount final : public MountUser {
 public:
  // With a `watchdog`, the process keeps its state for a successor, and takes over from its predecessor.
  KernelMount(World& world, FileSystem& file_system, SimKernel& kernel, SimWatchdog* watchdog = nullptr,
              bool read_only = false, InotifyMode inotify = InotifyMode::kOff);
  ~KernelMount() override;
  void abandon() override { server_.abandon(); }
  // As after an unmount: waits for the requests under way.
  Task<void> stop() { return server_.stop(); }
  // The notifier has closed the connection, which must never be necessary.
  bool gave_up() const { return gave_up_; }
  const std::string& failure() const { return failure_; }
  KernelInodes& inodes() { return server_.inodes(); }

 private:
  void serve();

  World& world_;
  std::unique_ptr<SimReplayer> replayer_;  // may be null
  FuseServer server_;
  bool gave_up_ = false;
  std::string failure_;
};

}  // namespace cairn
