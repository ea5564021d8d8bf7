#include <algorithm>
#include <utility>

#include "fs/client/client.h"

namespace cairn::ops {

namespace {
// Checks that there is enough free space for what the file does not have yet. This is at least the part of the range
// past all that the file has, and at least the part of `length` that exceeds its allocated bytes. The masters subtract
// the space when they receive the next commit.
Task<Result<void>> room_for(Client& client, const Inode& inode, uint64_t offset, uint64_t length) {
  Attributes seen = client.view.seen(inode.attributes);
  uint64_t end = offset + length;
  uint64_t behind = end - std::min(end, std::max({offset, seen.size, seen.allocated_bytes}));
  uint64_t missing = std::max(behind, length - std::min(length, seen.allocated_bytes));
  if (missing == 0 || client.free_space.take(missing, client.world.clock().now())) co_return Result<void>();
  Result<StatFsReply> space = co_await stat_fs(client, inode.id());
  if (space && missing > space->free_bytes && client.is_hard()) {  // servers that are down do not count
    co_await client.grants.wait_for_servers(seen.goal, seen.min_copies, client.for_writers.deadline());
    space = co_await stat_fs(client, inode.id());
  }
  if (!space) co_return space.error();
  if (missing > space->free_bytes) co_return Error(ErrorCode::kNoSpace, "the cluster has too little free space");
  client.free_space.heard(space->free_bytes - missing, client.world.clock().now());
  co_return Result<void>();
}

// The size that quotas count for a file with a reservation up to `end`. The rest of its last block is free.
uint64_t size_with_reservation(uint64_t size, uint64_t end) {
  const auto blocks = [](uint64_t bytes) { return (bytes + kBlockSizeBytes - 1) / kBlockSizeBytes; };
  return blocks(end) > blocks(size) ? blocks(end) * kBlockSizeBytes : size;
}

Task<Result<uint64_t>> without_offset(Task<Result<void>> change) {
  Result<void> done = co_await std::move(change);
  co_return done ? Result<uint64_t>(0) : done.error();
}
}  // namespace

Task<Result<void>> change_range(Client& client, HandleId id, FileSystem::RangeChange change, uint64_t offset,
                                uint64_t length, bool keep_size, StillWanted wanted) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  if (offset > kMaxFileSizeBytes || length > kMaxFileSizeBytes - offset) co_return Error(ErrorCode::kFileTooBig);
  const auto call =
      change == FileSystem::RangeChange::kAllocate ? FileLosses::Call::kAllocate : FileLosses::Call::kOverwrite;
  Result<void> unseen = client.handles.check(id, call);
  if (!unseen) co_return unseen;
  Inode& inode = handle->inode;
  Using use(inode);
  FileWriter& writer = client.files.writer(inode);
  const Result<Semaphore::Permit> admitted = co_await writer.admit(FileWriter::Change::kWrite);
  if (!admitted) co_return admitted.error();
  const StillWanted allowed = [&] { return client.handles.may_change(id, call, wanted, unseen); };
  uint64_t remaining = length;
  auto end = [&](uint64_t size) {
    return keep_size ? size_with_reservation(size, offset + remaining) : offset + remaining;
  };
  auto allocate = [&](const StillWanted& paid) {
    return without_offset(writer.allocate(offset, remaining, keep_size, paid));
  };
  Result<uint64_t> done = 0;
  // A quota must refuse the call before it erases data. Afterwards only the part within the file remains to be zeroed.
  if (change == FileSystem::RangeChange::kZero && client.escrow.any_limits()) {
    done = co_await client.charges.change_content(inode, end, allowed, allocate);
    if (!unseen) co_return unseen;
    if (!done) co_return done.error();
    remaining = std::clamp(client.view.seen(inode.attributes).size, offset, offset + length) - offset;
  }
  if (change == FileSystem::RangeChange::kAllocate) {
    Result<void> room = co_await room_for(client, inode, offset, length);
    if (!room) co_return room;
  } else {
    auto zero = [&](const StillWanted& paid) { return without_offset(writer.zero(offset, remaining, paid)); };
    done = co_await client.charges.change_content(inode, [](uint64_t size) { return size; }, allowed, zero);
    if (!unseen) co_return unseen;
  }
  if (done && remaining > 0 && change != FileSystem::RangeChange::kPunch)
    done = co_await client.charges.change_content(inode, end, allowed, allocate);
  if (!unseen) co_return unseen;
  if (offset + length > client.view.seen(inode.attributes).size) co_await client.charges.report_reservation(inode);
  co_return done ? Result<void>() : done.error();
}

}  // namespace cairn::ops
