// MemoryFileSystem: file data and handles.
#include <algorithm>
#include <cstring>
#include <utility>

#include "common/base/check.h"
#include "tests/support/memory_file_system.h"

namespace cairn {

namespace {
constexpr uint64_t kBlock = 128 * kKiB;

// A block stores only its first pages; the rest reads as zeros.
void grow(Buffer& block, uint64_t size) {
  if (block.size() >= size) return;
  Buffer larger = Buffer::zeros((size + 4095) / 4096 * 4096);
  if (!block.empty()) std::memcpy(larger.mutable_span().data(), block.data(), block.size());
  block = std::move(larger);
}
}  // namespace

Task<Result<FileSystem::Opened>> MemoryFileSystem::open(InodeId id, OpenFlagsFs flags, RequestId) {
  Inode* inode = find(id);
  if (!inode) co_return Error(ErrorCode::kStale);
  if (flags.truncate && inode->attributes.size > 0) {
    resize(*inode, 0);
    touch(*inode, true);
  }
  Result<HandleId> handle = opened_by_create(id, flags);
  co_return Opened{.handle = *handle, .attributes = inode->attributes};
}

Result<FileSystem::HandleId> MemoryFileSystem::opened_by_create(InodeId id, OpenFlagsFs flags) {
  Inode* inode = find(id);
  CHECK(inode);
  ++inode->opens;
  handles_.emplace(next_handle_, Handle{id, flags});
  return next_handle_++;
}

void MemoryFileSystem::resize(Inode& inode, uint64_t size) {
  Attributes& a = inode.attributes;
  if (size < a.size) {
    inode.blocks.resize(std::min<size_t>(inode.blocks.size(), (size + kBlock - 1) / kBlock));
    uint64_t last = size / kBlock;
    if (last < inode.blocks.size() && inode.blocks[last].size() > size % kBlock) {
      auto rest = inode.blocks[last].mutable_span().subspan(size % kBlock);
      std::ranges::fill(rest, std::byte{});
    }
  }
  a.size = size;
}

void MemoryFileSystem::put(Inode& inode, uint64_t offset, const Buffer& data) {
  uint64_t end = offset + data.size();
  if (inode.blocks.size() * kBlock < end) inode.blocks.resize((end + kBlock - 1) / kBlock);
  for (uint64_t at = offset; at < end;) {
    Buffer& block = inode.blocks[at / kBlock];
    uint64_t within = at % kBlock;
    uint64_t count = std::min(end - at, kBlock - within);
    if (count == kBlock) {
      block = data.slice(at - offset, count);
    } else {
      grow(block, within + count);
      std::memcpy(block.mutable_span().data() + within, data.data() + (at - offset), count);
    }
    at += count;
  }
  Attributes& a = inode.attributes;
  a.size = std::max(a.size, end);
  a.allocated_bytes = inode.blocks.size() * kBlock;
  inode.unsynced_bytes += data.size();
  touch(inode, true);
}

Result<MemoryFileSystem::Inode*> MemoryFileSystem::writable(HandleId id) {
  auto handle = handles_.find(id);
  if (handle == handles_.end() || !handle->second.flags.write) return Error(ErrorCode::kBadHandle);
  return find(handle->second.inode);
}

Task<Result<Payload>> MemoryFileSystem::read(HandleId id, uint64_t offset, uint32_t size, RequestId) {
  auto handle = handles_.find(id);
  if (handle == handles_.end()) co_return Error(ErrorCode::kBadHandle);
  InodeId wanted = handle->second.inode;
  co_await may_begin(&MemoryFileSystem::held_reads_, wanted);
  handle = handles_.find(id);
  if (handle == handles_.end()) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = *find(wanted);
  uint64_t end = std::min<uint64_t>(inode.attributes.size, offset + size);
  Payload payload;
  for (uint64_t at = offset; at < end;) {
    uint64_t within = at % kBlock;
    uint64_t count = std::min(end - at, kBlock - within);
    uint64_t held = at / kBlock < inode.blocks.size() ? inode.blocks[at / kBlock].size() : 0;
    uint64_t there = held > within ? std::min(count, held - within) : 0;
    if (there > 0) payload.push_back(inode.blocks[at / kBlock].slice(within, there));
    if (there < count) payload.push_back(Buffer::zeros(count - there));
    at += count;
  }
  co_return payload;
}

Task<Result<Attributes>> MemoryFileSystem::prepare_write(HandleId id, StillWanted) {
  Result<Inode*> inode = writable(id);
  if (!inode) co_return inode.error();
  Attributes now = (*inode)->attributes;
  now.no_xattrs = (*inode)->xattrs.empty();
  co_return now;
}

Task<Result<void>> MemoryFileSystem::write(HandleId id, uint64_t offset, Buffer data, StillWanted, RequestId) {
  if (handles_.contains(id)) co_await may_begin(&MemoryFileSystem::held_writes_, handles_.at(id).inode);
  Result<Inode*> inode = writable(id);
  if (!inode) co_return inode.error();
  if (offset + data.size() > 64 * kGiB) co_return Error(ErrorCode::kFileTooBig);
  put(**inode, offset, data);
  co_return Result<void>();
}

Task<Result<uint64_t>> MemoryFileSystem::append(HandleId id, Buffer data, StillWanted, RequestId) {
  if (handles_.contains(id)) co_await may_begin(&MemoryFileSystem::held_writes_, handles_.at(id).inode);
  Result<Inode*> inode = writable(id);
  if (!inode) co_return inode.error();
  if (options_.appends_elsewhere) put(**inode, (*inode)->attributes.size, Buffer::copy_of("x"));
  uint64_t at = (*inode)->attributes.size;
  put(**inode, at, data);
  co_return at;
}

Task<Result<void>> MemoryFileSystem::flush(HandleId id, RequestId) {
  auto handle = handles_.find(id);
  if (handle == handles_.end()) co_return Error(ErrorCode::kBadHandle);
  if (handle->second.flags.write) co_await may_begin(&MemoryFileSystem::held_writes_, handle->second.inode);
  co_return Result<void>();
}

Task<Result<void>> MemoryFileSystem::fsync(HandleId id, bool, RequestId) {
  auto handle = handles_.find(id);
  if (handle == handles_.end()) co_return Error(ErrorCode::kBadHandle);
  find(handle->second.inode)->unsynced_bytes = 0;
  co_return Result<void>();
}

Task<Result<void>> MemoryFileSystem::fsync_directory(InodeId, RequestId) {
  co_return Result<void>();
}

Task<Result<void>> MemoryFileSystem::set_lock(HandleId id, FileLock lock, std::shared_ptr<LockWait> wait, RequestId) {
  if (!handles_.contains(id)) co_return Error(ErrorCode::kBadHandle);
  InodeId inode = handles_.at(id).inode;
  if (wait) wait->when_given_up([this] { changed_.notify_all(); });
  while (locks_[inode].conflict(lock)) {
    if (!wait) co_return Error(ErrorCode::kAgain);
    if (!wait->given_up()) co_await changed_.wait();
    if (wait->given_up()) co_return Error(ErrorCode::kInterrupted);
  }
  Result<void> set = locks_[inode].set(lock);
  lock_users_[{id, lock.owner}] = inode;
  changed_.notify_all();
  co_return set;
}

Task<Result<std::optional<FileLock>>> MemoryFileSystem::test_lock(HandleId id, FileLock lock) {
  if (!handles_.contains(id)) co_return Error(ErrorCode::kBadHandle);
  co_return locks_[handles_.at(id).inode].conflict(lock);
}

Task<void> MemoryFileSystem::release_locks(HandleId id, uint64_t owner) {
  if (handles_.contains(id)) locks_[handles_.at(id).inode].release({SessionId(), owner});
  changed_.notify_all();
  co_return;
}

Task<void> MemoryFileSystem::release(HandleId id) {
  auto handle = handles_.find(id);
  CHECK(handle != handles_.end());
  std::erase_if(lock_users_, [&](const auto& used) {
    if (used.first.first == id) locks_[used.second].release({SessionId(), used.first.second});
    return used.first.first == id;
  });
  changed_.notify_all();
  InodeId inode = handle->second.inode;
  handles_.erase(handle);
  --find(inode)->opens;
  reap(inode);
  co_return;
}

void MemoryFileSystem::forget(InodeId) {}

Task<Result<void>> MemoryFileSystem::sync_all(TimePoint) {
  if (options_.never_durable) co_return Error(ErrorCode::kIo, "1 files are not on disk yet");
  for (auto& [id, inode] : inodes_)
    inode->unsynced_bytes = 0;
  co_return Result<void>();
}

std::vector<FileSystem::Unsynced> MemoryFileSystem::unsynced() const {
  std::vector<Unsynced> out;
  for (auto& [id, inode] : inodes_) {
    if (options_.never_durable && inode->unsynced_bytes > 0) out.push_back({id, inode->unsynced_bytes});
  }
  return out;
}

Task<Result<void>> MemoryFileSystem::close(TimePoint deadline) {
  co_await tasks_.stop();
  TaskGroup end(world_.executor(), world_.clock());
  while (options_.held())
    (void)co_await end.sleep_for(std::chrono::milliseconds(10));
  Result<void> synced = co_await sync_all(deadline);
  co_return synced;
}

}  // namespace cairn
