// KernelDevice is the kernel's end of one FUSE connection. DeviceFile is /dev/fuse; the simulator has a model of the
// kernel instead (tests/support/sim_kernel.h).
//
// Event-loop thread only. Messages are complete, and have the format of <linux/fuse.h>.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <set>
#include <string>
#include <sys/types.h>

#include "common/base/result.h"
#include "common/runtime/task.h"
#include "common/runtime/world.h"
#include "fs/fuse/loop_watch.h"

struct fuse_in_header;
struct iovec;

namespace cairn {

// False for FORGET and INTERRUPT.
bool has_answer(uint32_t opcode);

class KernelDevice {
 public:
  virtual ~KernelDevice() = default;
  // Receives one request. Returns its size in bytes, or -errno (-EAGAIN: none is waiting). Never blocks.
  virtual ssize_t receive(iovec* pieces, int count) = 0;
  // Receives on a pool's thread. After a success, call received_from_thread() on the loop.
  virtual ssize_t receive_from_thread(iovec* pieces, int count) { return receive(pieces, count); }
  virtual void received_from_thread(const fuse_in_header& /*head*/) {}
  // Whether a request is waiting. False if the device cannot tell.
  virtual bool has_request() { return false; }
  // Sends an answer, or a notification that cannot block. Returns its size in bytes, or -errno.
  virtual ssize_t send(const iovec* pieces, int count) = 0;
  // Sends an answer from a pool's thread. Call sent_from_thread() on the loop afterwards.
  virtual void send_from_thread(const iovec* pieces, int count) { (void)send(pieces, count); }
  virtual void sent_from_thread(uint64_t /*request*/) {}
  // Whether the kernel still waits for the answer to a request that a previous process has read. If the caller has got
  // a signal, the kernel sends its INTERRUPT again.
  bool awaits(uint64_t request);
  // Sends a notification that may block behind unanswered requests. Returns 0 or -errno when the kernel's call returns.
  // `*begun` becomes true when the call starts, which may be later than now. If the message is shorter than its
  // header states, the kernel gets an invalid address for the rest.
  virtual Task<int> notify(std::string message, std::shared_ptr<std::atomic<bool>> begun) = 0;
  // Reads /proc/THREAD/`file` of a thread that waits for an answer; thread 0 is this process. Empty if the file does
  // not exist.
  //
  // The event loop calls this, so reading the file must not need a lock that the waiting thread may hold. This is true
  // for "status", "uid_map" and "gid_map". But "stat" and "wchan" wait for an execve() that closes files of this mount
  // (Linux 6.1 to 7.0 with the stable releases of July 2026, until those of September), and "cmdline", "environ" and
  // "maps" wait for a page fault.
  virtual std::string about(int thread, const char* file) = 0;
  // Reads /proc/THREAD/syscall; empty if that is not allowed. On old kernels, this waits until an execve() of the
  // thread has ended, so the thread's answer must not wait for it without a limit.
  virtual Task<Result<std::string>> system_call(int /*thread*/) { co_return std::string(); }
  // The process group of a thread; 0: it has none in this PID namespace, or has ended.
  virtual uint32_t group_of(int /*thread*/) { return 0; }
  virtual bool has_processes(uint32_t /*group*/) { return false; }
};

// The device file. Notifications run on its own thread pool.
class DeviceFile final : public KernelDevice {
 public:
  // `fd` still belongs to the caller, and must stay open until the last notification has returned. `watch` records
  // requests and answers.
  DeviceFile(World& world, int fd, LoopWatch& watch);
  // Makes reads non-blocking.
  Result<void> prepare();

  ssize_t receive(iovec* pieces, int count) override;
  ssize_t receive_from_thread(iovec* pieces, int count) override;
  void received_from_thread(const fuse_in_header& head) override;
  bool has_request() override;
  ssize_t send(const iovec* pieces, int count) override;
  void send_from_thread(const iovec* pieces, int count) override;
  void sent_from_thread(uint64_t request) override;
  Task<int> notify(std::string message, std::shared_ptr<std::atomic<bool>> begun) override;
  std::string about(int thread, const char* file) override;
  Task<Result<std::string>> system_call(int thread) override;
  uint32_t group_of(int thread) override;
  bool has_processes(uint32_t group) override;

 private:
  World& world_;
  const Clock& clock_;
  int fd_;
  LoopWatch& watch_;
  std::unique_ptr<BlockingPool> pool_;
  std::unique_ptr<BlockingPool> proc_pool_;  // for files in /proc that may block; created on first use
  std::set<int> in_outer_group_ = {1};       // the namespace's first process, and callers
};

}  // namespace cairn
