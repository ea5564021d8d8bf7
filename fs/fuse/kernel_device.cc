#include "fs/fuse/kernel_device.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <tuple>
#include <unistd.h>
#include <utility>

#include "fs/fuse/callers/proc_file.h"

namespace cairn {

namespace {
// Each notification that blocks behind a request has a thread, which starts when it is needed. The limit is above the
// number of requests (RequestGate).
constexpr size_t kNotifyingThreadsMax = 32'768;
}  // namespace

bool has_answer(uint32_t opcode) {
  return opcode != FUSE_FORGET && opcode != FUSE_BATCH_FORGET && opcode != FUSE_INTERRUPT;
}

// An answer to the request's INTERRUPT changes nothing else. The kernel refuses it with EINVAL if there was no signal,
// and with ENOENT if the request has ended.
bool KernelDevice::awaits(uint64_t request) {
  constexpr uint64_t kInterruptBit = 1;
  fuse_out_header head{.len = sizeof head, .error = -EAGAIN, .unique = request | kInterruptBit};
  const iovec piece{&head, sizeof head};
  const ssize_t sent = send(&piece, 1);
  return sent >= 0 || sent == -EINVAL;
}

DeviceFile::DeviceFile(World& world, int fd, LoopWatch& watch)
    : world_(world),
      clock_(world.clock()),
      fd_(fd),
      watch_(watch),
      pool_(world.make_pool("fuse-notify", kNotifyingThreadsMax)) {}

Result<void> DeviceFile::prepare() {
  int flags = ::fcntl(fd_, F_GETFL);
  if (flags < 0 || ::fcntl(fd_, F_SETFL, flags | O_NONBLOCK) < 0) return errno_error("/dev/fuse: fcntl");
  return {};
}

ssize_t DeviceFile::receive(iovec* pieces, int count) {
  const ssize_t got = receive_from_thread(pieces, count);
  if (got >= 0) received_from_thread(*static_cast<const fuse_in_header*>(pieces[0].iov_base));
  return got;
}

ssize_t DeviceFile::receive_from_thread(iovec* pieces, int count) {
  const ssize_t got = ::readv(fd_, pieces, count);
  return got < 0 ? -errno : got;
}

void DeviceFile::received_from_thread(const fuse_in_header& head) {
  if (has_answer(head.opcode)) watch_.request_came(head.unique, head.opcode, head.nodeid, head.pid, clock_.now());
}

bool DeviceFile::has_request() {
  pollfd state{.fd = fd_, .events = POLLIN, .revents = 0};
  return ::poll(&state, 1, 0) > 0 && (state.revents & POLLIN) != 0;
}

ssize_t DeviceFile::send(const iovec* pieces, int count) {
  watch_.request_answered(static_cast<const fuse_out_header*>(pieces[0].iov_base)->unique);
  ssize_t sent = ::writev(fd_, pieces, count);
  return sent < 0 ? -errno : sent;
}

// After an error, the kernel no longer waits for the request.
void DeviceFile::send_from_thread(const iovec* pieces, int count) {
  std::ignore = ::writev(fd_, pieces, count);
}

void DeviceFile::sent_from_thread(uint64_t request) {
  watch_.request_answered(request);
}

Task<int> DeviceFile::notify(std::string message, std::shared_ptr<std::atomic<bool>> begun) {
  Result<int> told = co_await pool_->run([fd = fd_, message = std::move(message), begun]() -> Result<int> {
    fuse_out_header head{};
    std::memcpy(&head, message.data(), sizeof head);
    const iovec pieces[] = {{const_cast<char*>(message.data()), message.size()}, {nullptr, head.len - message.size()}};
    *begun = true;
    return ::writev(fd, pieces, 2) < 0 ? -errno : 0;
  });
  co_return told ? *told : -ENODEV;
}

std::string DeviceFile::about(int thread, const char* file) {
  return read_proc(thread, file);
}

// Stands for the groups that began outside this PID namespace, and have no number here. No pid is as large.
constexpr uint32_t kOuterGroup = (1U << 22) + 1;

uint32_t DeviceFile::group_of(int thread) {
  const pid_t group = ::getpgid(thread);
  if (group != 0) return static_cast<uint32_t>(std::max(group, 0));
  in_outer_group_.insert(thread);
  return kOuterGroup;
}

// kill(2) would take the group 1 for all processes.
bool DeviceFile::has_processes(uint32_t group) {
  if (group == kOuterGroup) {
    std::erase_if(in_outer_group_, [](int thread) { return ::getpgid(thread) != 0; });
    return !in_outer_group_.empty();
  }
  errno = 0;
  return ::getpriority(PRIO_PGRP, group) != -1 || errno != ESRCH;
}

Task<Result<std::string>> DeviceFile::system_call(int thread) {
  if (!proc_pool_) proc_pool_ = world_.make_pool("fuse-proc", 1);
  return proc_pool_->run([thread]() -> Result<std::string> { return read_proc(thread, "syscall"); });
}

}  // namespace cairn
