#include "fs/client/write/coded_chunks.h"

#include <algorithm>

#include "common/base/units.h"
#include "common/rpc/room_hint.h"
#include "fs/client/data/temporary_errors.h"

namespace cairn {

namespace {
constexpr uint64_t kCodedBytesMin = kMiB;  // shorter chunks stay in copies
constexpr Duration kDecodeAgain = std::chrono::milliseconds(500);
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

Task<Result<void>> CodedChunks::decode(uint64_t offset, uint64_t size) {
  const TimePoint began = shared_.world.clock().now();
  const Semaphore::Permit turn = co_await turn_.lock();
  Result<void> done;
  for (uint64_t index = chunk_index(offset); done && index <= chunk_index(offset + size - 1); ++index) {
    if (may_be_coded(index)) done = co_await decode_chunk(index, began);
  }
  co_return done;
}

// The timeouts count from the last progress, also from that of an earlier write in the queue.
Task<Result<void>> CodedChunks::decode_chunk(uint64_t index, TimePoint began) {
  const DecodeChunkRequest request{.inode = inode_.id(), .index = index};
  for (;;) {
    began = std::max(began, advanced_at_);
    const TimePoint deadline = began + shared_.request_timeout;
    const Result<DecodeChunkReply> reply = co_await shared_.master.ask_until(request, deadline);
    const TimePoint now = shared_.world.clock().now();
    if (reply) advanced_at_ = now;
    if (reply && !reply->under_way) co_return Result<void>();
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);
    if (reply) continue;
    // Other errors are left to the write: the file is gone, the mount may not write it, or the leader runs 0.4.0.
    if (!is_temporary(reply.code()) && reply.code() != ErrorCode::kNoSpace) co_return Result<void>();
    if (reply.code() != ErrorCode::kTooFewReplicas) co_return reply.error();
    const bool full = waits_for_room(reply.error());
    if (full && now + 2 * kDecodeAgain >= deadline) co_return Error(ErrorCode::kNoSpace, reply.error().context);
    if (!full && now >= std::min(began + kServersWait, deadline)) co_return reply.error();
    const Result<void> slept = co_await tasks_.sleep_for(kDecodeAgain);
    if (!slept) co_return slept;
  }
}

}  // namespace cairn
