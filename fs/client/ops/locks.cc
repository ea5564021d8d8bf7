#include "common/base/log.h"
#include "fs/client/client.h"

namespace cairn::ops {

Task<Result<void>> set_lock(Client& client, HandleId id, FileLock lock, std::shared_ptr<LockWait> wait,
                            RequestId request) {
  const bool unlocks = lock.mode == LockMode::kUnlock;
  const Author by = unlocks ? Author() : client.handles.author(request, id);
  for (;;) {
    Handles::Handle* handle = client.handles.find(id);
    if (!handle) co_return Error(ErrorCode::kBadHandle);
    if (wait && wait->given_up()) co_return Error(ErrorCode::kInterrupted);
    if (const Result<void> free = client.handles.check_fence(by); !free) co_return free;
    client.handles.will_lock(by);
    Result<void> set = co_await client.locks.set(handle->inode.id(), id, lock, wait);
    // If the job has lost nothing with the session, it gets the lock in the new one.
    if (!set.failed_with(ErrorCode::kSessionEnded)) co_return set;
  }
}

Task<Result<std::optional<FileLock>>> test_lock(Client& client, HandleId id, FileLock lock) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  Result<std::optional<FileLock>> in_the_way = co_await client.locks.test(handle->inode.id(), lock);
  co_return in_the_way;
}

Task<void> release_locks(Client& client, HandleId id, uint64_t owner) {
  Handles::Handle* handle = client.handles.find(id);
  if (handle) co_await client.locks.release_owner(handle->inode.id(), owner);
}

Task<void> take_lease_for_locks(Client& client, InodeId id) {
  Inode* inode = client.inodes.find(id);
  if (!inode || !inode->has_handles() || inode->attributes.type != FileType::kRegular) co_return;
  Using use(*inode);
  Result<void> taken = co_await client.files.writer(*inode).take_lease();
  if (!taken) log_debug("client.no_lease_for_locks", "inode={} error={}", id, quoted(taken.error().message()));
}

}  // namespace cairn::ops
