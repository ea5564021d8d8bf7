// SimKernel: file locks. It stores none itself: each call asks the process (FUSE_POSIX_LOCKS, FUSE_FLOCK_LOCKS).
#include <fcntl.h>

#include "tests/support/sim_kernel_parts.h"

namespace cairn {

namespace {
constexpr uint64_t kInterruptBit = 1;             // FUSE_INT_REQ_BIT: marks the number of an INTERRUPT
constexpr uint64_t kOpenFileOwners = 1ULL << 40;  // owner ids of open files; those of processes are lower
}  // namespace

fuse_lk_in SimKernel::lock_request(const FilePtr& file, const Lock& lock) const {
  bool of_process = lock.kind == Lock::Kind::kProcess;
  return {.fh = file->handle,
          .owner = of_process ? lock.process : kOpenFileOwners + file->handle,
          .lk = {.start = lock.start, .end = lock.end, .type = static_cast<uint32_t>(lock.type), .pid = 1},
          .lk_flags = lock.kind == Lock::Kind::kFlock ? static_cast<uint32_t>(FUSE_LK_FLOCK) : 0};
}

Task<int> SimKernel::set_lock(FilePtr file, Lock lock, SignalPtr signal) {
  co_await pause();
  if (signal && signal->came) co_return EINTR;
  if (lock.kind == Lock::Kind::kFlock) file->flocked = true;
  if (signal) signal->request = next_unique_;  // the number that ask() will use
  Answer answer =
      co_await ask(signal ? FUSE_SETLKW : FUSE_SETLK, file->inode->number, bytes_of(lock_request(file, lock)));
  if (signal) signal->request = 0;
  co_return answer.error;
}

Task<Sys<bool>> SimKernel::test_lock(FilePtr file, Lock lock) {
  co_await pause();
  Answer answer = co_await ask(FUSE_GETLK, file->inode->number, bytes_of(lock_request(file, lock)));
  co_return Sys<bool>{.error = answer.error, .value = answer.as<fuse_lk_out>().lk.type != F_UNLCK};
}

void SimKernel::interrupt(const SignalPtr& signal) {
  signal->came = true;
  if (signal->request == 0) return;
  if (waiting_.contains(signal->request)) {
    send_interrupt(signal->request);
    return;
  }
  for (Pending& pending : queued_) {
    if (pending.unique == signal->request) pending.interrupted = true;  // sent when the request has been read
  }
}

void SimKernel::kill_waiting() {
  killed_ = executing_;
  killed_.insert(settings_.thread);
  for (const auto& [unique, pending] : waiting_)
    send_interrupt(unique);
}

// Goes before all other requests.
void SimKernel::send_interrupt(uint64_t unique) {
  interrupted_.insert(unique);
  fuse_interrupt_in which{.unique = unique};
  fuse_in_header head{
      .len = sizeof head + sizeof which, .opcode = FUSE_INTERRUPT, .unique = unique | kInterruptBit, .nodeid = 0};
  queue({.unique = head.unique, .opcode = FUSE_INTERRUPT, .message = bytes_of(head) + bytes_of(which)}, true);
}

// EAGAIN: the process has not read the interrupted request yet, so the signal is sent again.
ssize_t SimKernel::interrupt_answered(const fuse_out_header& head) {
  uint64_t unique = head.unique & ~kInterruptBit;
  if (!waiting_.contains(unique)) return -ENOENT;
  if (!interrupted_.contains(unique)) return -EINVAL;
  if (head.error == -EAGAIN) send_interrupt(unique);
  return head.len;
}

}  // namespace cairn
