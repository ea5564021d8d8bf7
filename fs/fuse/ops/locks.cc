#include <cerrno>
#include <memory>
#include <utility>

#include "common/locks/inode_locks.h"
#include "fs/fuse/activity/mount_activity.h"
#include "fs/fuse/ops/ops.h"

namespace cairn::fuse_ops {

namespace {

// Leaves space in the RequestGate for unlocking and all other requests.
constexpr uint32_t kWaitingMax = RequestGate::kRequestsMax / 2;
// How long a signal lets an attempt go on. Otherwise a program with a fast timer would never get even a free lock.
constexpr Duration kLockAttemptTime = std::chrono::milliseconds(200);
constexpr Duration kLockAttemptPoll = std::chrono::milliseconds(5);

// A request that waits for a lock.
struct Waiting {
  LockWait wait;
  Reply* reply = nullptr;

  bool attempts() const { return reply && (!wait.queued || wait.queued->until); }
};

// Unlike other operations, waiting for a lock ends with any signal: programs use timers to limit the wait.
Task<void> give_up(Mount& mount, std::shared_ptr<Waiting> waiting) {
  Result<void> later = co_await mount.tasks.sleep_for(Duration::zero());  // not inside the callback of a signal
  const TimePoint end = mount.clock.now() + kLockAttemptTime;
  while (later && waiting->attempts() && mount.clock.now() < end &&
         mount.callers.state(waiting->reply->caller()) != CallerState::kKilled)
    later = co_await mount.tasks.sleep_for(kLockAttemptPoll);
  if (!later || !waiting->reply) co_return;
  std::exchange(waiting->reply, nullptr)->give_up();
  waiting->wait.give_up();
}

// SQLite in WAL mode shares memory through the file DATABASE-shm. That works only within one mount; a second one would
// lose commits. Each user of the file holds a shared lock on this byte, and a new one first tests it with F_GETLK. It
// stays out if it finds an exclusive lock (unixLockSharedMemory() in SQLite's os_unix.c).
bool is_sqlite_memory_elsewhere(Mount& mount, InodeId inode, const FileLock& held) {
  constexpr uint64_t kUsersByte = 128;
  if (!held.session || held.session == mount.file_system.session() || held.end != kUsersByte) return false;
  const KernelInode* file = mount.inodes.find(inode);
  return file && file->name().ends_with("-shm");
}

}  // namespace

Task<void> set_lock(Mount& mount, Reply reply, uint64_t handle, FileLock lock, bool waits) {
  waits = waits && lock.mode != LockMode::kUnlock;  // the kernel also asks to wait for unlocks
  if (waits && mount.lock_waits >= kWaitingMax) {
    reply.error(ENOLCK);
    co_return;
  }
  if (lock.mode != LockMode::kUnlock) {
    const Program& program = mount.activity.program_of(lock.pid, mount.clock.now());
    if (program.process != 0) lock.program = program.name.substr(0, kLockProgramBytesMax);
  }
  std::shared_ptr<Waiting> waiting;  // shared with the task that a signal starts
  std::shared_ptr<LockWait> wait;
  uint64_t at_stop = 0;
  if (waits) {
    waiting = std::make_shared<Waiting>();
    waiting->reply = &reply;
    ++mount.lock_waits;
    wait = std::shared_ptr<LockWait>(waiting, &waiting->wait);
    reply.may_queue(wait);
    reply.when_interrupted([&mount, waiting] { mount.tasks.spawn(give_up(mount, waiting)); });
    at_stop = mount.tasks.on_stop([waiting] { waiting->wait.give_up(); });
  }
  // A program may repeat a call that a timer ends. Its operations must not pile up.
  if (waits && mount.file_system.is_cut_off()) (void)co_await mount.file_system.wait_for_masters(reply.number());
  Result<void> set = co_await mount.file_system.set_lock(handle, lock, wait, reply.number());
  if (waiting) {
    mount.tasks.forget_on_stop(at_stop);
    waiting->reply = nullptr;
    --mount.lock_waits;
  }
  // The kernel accepts "interrupted" only if there was a signal.
  bool ended = set.failed_with(ErrorCode::kInterrupted) && mount.tasks.stop_requested();
  reply.result(ended ? Result<void>(Error(ErrorCode::kIo, "the mount has ended")) : std::move(set));
}

Task<void> test_lock(Mount& mount, Reply reply, InodeId inode, uint64_t handle, FileLock lock) {
  Result<std::optional<FileLock>> in_the_way = co_await mount.file_system.test_lock(handle, lock);
  if (in_the_way && *in_the_way && is_sqlite_memory_elsewhere(mount, inode, **in_the_way))
    (*in_the_way)->mode = LockMode::kExclusive;
  reply.lock(in_the_way);
}

}  // namespace cairn::fuse_ops
