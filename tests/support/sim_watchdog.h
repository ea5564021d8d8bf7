// SimWatchdog replaces the process of a simulated mount, like the real watchdog (fs/mount/guardian.h). It keeps the
// StateMemory, and it is the process's KernelDevice, so that the process can die before and after every message: to and
// from its kernel, the masters and the chunkservers.
//
//   options.before_mount = [&](size_t, ClientOptions& client) { watchdog.prepare(client); };
//   options.on_mount = [&](size_t, World& world, FileSystem& fs) {
//     return std::make_unique<KernelMount>(world, fs, kernel, &watchdog);
//   };
//
// One thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "fs/mount/restart/socket_messages.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_kernel.h"

namespace cairn {

class SimWatchdog final : public KernelDevice {
 public:
  // `fate` is asked at each of these points, once the kernel is connected. A value: the process dies there, and the
  // next one starts after that time.
  using Fate = std::function<std::optional<Duration>()>;
  SimWatchdog(SimCluster& cluster, size_t mount, Fate fate);

  // Opens the memory for a new process.
  void prepare(ClientOptions& options);
  std::shared_ptr<StateMemory> memory() const { return memory_.lock(); }
  // The machine has failed. The next process mounts again.
  void forget();
  bool process_lives() const { return lives_; }
  // Since the mount began.
  uint64_t restarts() const { return restarts_; }

  ssize_t receive(iovec* pieces, int count) override;
  bool has_request() override { return lives_ && kernel().has_request(); }
  ssize_t send(const iovec* pieces, int count) override;
  Task<int> notify(std::string message, std::shared_ptr<std::atomic<bool>> begun) override;
  std::string about(int thread, const char* file) override { return kernel().about(thread, file); }
  uint32_t group_of(int thread) override { return kernel().group_of(thread); }
  bool has_processes(uint32_t group) override { return kernel().has_processes(group); }

 private:
  SimKernel& kernel() { return *cluster_.kernel_node(mount_).program<SimKernel>(); }
  bool dies();

  SimCluster& cluster_;
  const size_t mount_;
  SimNode& node_;
  Fate fate_;
  OwnedFile file_;
  std::weak_ptr<StateMemory> memory_;  // the process owns it
  bool lives_ = false;
  uint64_t restarts_ = 0;
  uint64_t failures_ = 0;  // of the machine
};

}  // namespace cairn
