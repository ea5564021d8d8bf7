#include <algorithm>
#include <utility>

#include "fs/client/client.h"

namespace cairn::ops {

namespace {
// How much of the range may have no space yet. Only the chunkservers know where a file's holes are, so any of them may
// lie in the range.
uint64_t missing_bytes(const Attributes& file, uint64_t offset, uint64_t length) {
  const uint64_t end = offset + length;
  const uint64_t behind = end - std::min(end, std::max({offset, file.size, file.allocated_bytes}));
  const uint64_t reach = std::max(file.size, end);
  return std::max(behind, std::min(length, reach - std::min(reach, file.allocated_bytes)));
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
                                uint64_t length, bool keep_size, StillWanted wanted, RequestId request) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  if (offset > kMaxFileSizeBytes || length > kMaxFileSizeBytes - offset) co_return Error(ErrorCode::kFileTooBig);
  const Author by = client.handles.author(request, id);
  Result<void> unseen = client.handles.check(by);  // programs ignore this error, so it does not count as reported
  if (!unseen) co_return unseen;
  Inode& inode = handle->inode;
  Using use(inode);
  FileWriter& writer = client.files.writer(inode);
  Result<SpaceShares::Taken> space = SpaceShares::Taken();
  const uint64_t missing = missing_bytes(client.view.seen(inode.attributes), offset, length);
  const bool reserves = change != FileSystem::RangeChange::kPunch && missing > 0;
  if (reserves) space = co_await writer.space().take_for_reservation(offset, length, missing);
  if (!space) co_return space.error();
  const Result<Semaphore::Permit> admitted = co_await writer.admit(FileWriter::Change::kWrite);
  if (!admitted) co_return admitted.error();
  const StillWanted allowed = [&] { return client.handles.may_change(by, wanted, unseen); };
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
  if (change != FileSystem::RangeChange::kAllocate) {
    auto zero = [&](const StillWanted& paid) { return without_offset(writer.zero(offset, remaining, paid)); };
    done = co_await client.charges.change_content(inode, [](uint64_t size) { return size; }, allowed, zero);
    if (!unseen) co_return unseen;
  }
  if (done && remaining > 0 && change != FileSystem::RangeChange::kPunch)
    done = co_await client.charges.change_content(inode, end, allowed, allocate);
  writer.space().keep_until_committed(std::move(*space), reserves && done ? offset + length : 0);
  if (!unseen) co_return unseen;
  if (offset + length > client.view.seen(inode.attributes).size) co_await client.charges.report_reservation(inode);
  co_return done ? Result<void>() : done.error();
}

}  // namespace cairn::ops
