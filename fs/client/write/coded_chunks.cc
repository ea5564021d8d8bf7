#include "fs/client/write/coded_chunks.h"

#include <algorithm>

#include "common/base/units.h"
#include "fs/client/data/temporary_errors.h"
#include "fs/client/write/servers_wait.h"

namespace cairn {

namespace {
constexpr uint64_t kCodedBytesMin = kMiB;  // shorter chunks stay in copies
}  // namespace

bool CodedChunks::may_be_coded(uint64_t index) const {
  const uint64_t begin = index * kChunkSizeBytes;
  return shared_.master.has_cold_data() && inode_.attributes.size >= begin + kCodedBytesMin &&
         !chunks_.contains(index) && !unsent_.overlaps(begin, begin + kChunkSizeBytes);
}

bool CodedChunks::must_decode(uint64_t offset, uint64_t size) const {
  if (size == 0 || offset >= kMaxFileSizeBytes) return false;
  return turn_.free() == 0 || may_be_coded(chunk_index(offset)) || may_be_coded(chunk_index(offset + size - 1));
}

Task<Result<void>> CodedChunks::decode(uint64_t offset, uint64_t size, RequestId request) {
  const TimePoint began = shared_.world.clock().now();
  const Semaphore::Permit turn = co_await turn_.lock();
  Result<void> done;
  for (uint64_t index = chunk_index(offset); done && index <= chunk_index(offset + size - 1); ++index) {
    if (may_be_coded(index)) done = co_await decode_chunk(index, began, request);
  }
  co_return done;
}

// The timeouts count from the last progress, also from that of an earlier write in the queue.
Task<Result<void>> CodedChunks::decode_chunk(uint64_t index, TimePoint began, RequestId call) {
  const DecodeChunkRequest request{.inode = inode_.id(), .index = index};
  ServersWait wait(shared_, inode_.id(), index, began, shared_.deadline(call));
  for (;;) {
    const Deadline deadline = wait.count_from(std::max(began, advanced_at_));
    const Result<DecodeChunkReply> reply = co_await shared_.master.ask_until(request, deadline);
    if (reply) advanced_at_ = shared_.world.clock().now();
    if (reply && !reply->under_way) co_return Result<void>();
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);
    if (reply) continue;
    // Other errors are left to the write: the file is gone, or the mount may not write it.
    if (!is_temporary(reply.code()) && reply.code() != ErrorCode::kNoSpace) co_return Result<void>();
    if (reply.code() != ErrorCode::kTooFewReplicas) co_return reply.error();
    const Result<void> slept = co_await wait.pause_after(reply.error(), tasks_);
    if (!slept) co_return slept;
  }
}

}  // namespace cairn
