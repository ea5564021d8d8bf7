#include "chunkserver/store/hard_disks/commit_rounds.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "chunkserver/store/parts/batch_writer.h"
#include "common/base/units.h"

namespace cairn {

namespace {
// The three accesses and flushes of a round take 50 ms, and its data up to 335 ms.
constexpr uint32_t kRoundBlocks = 64 * kMiB / kBlockSizeBytes;
constexpr Duration kRoundGathers = std::chrono::milliseconds(5);
constexpr uint32_t kShortCommitBlocks = 256 * kKiB / kBlockSizeBytes;
// Beyond this, a round costs less than LevelDB's repeated copying.
constexpr uint32_t kShortCommitsBlocks = 2 * kMiB / kBlockSizeBytes;
// The flush of a small commit waits for all data in the disk's cache. After one, rounds sync in steps of this size.
constexpr size_t kGivingWayBlocks = 8 * kMiB / kBlockSizeBytes;
constexpr Duration kRoundsGiveWay = std::chrono::seconds(1);
}  // namespace

CommitRounds::CommitRounds(LogRuns& runs, TaskGroup& io)
    : runs_(runs), io_(io), short_blocks_(io.executor(), kShortCommitsBlocks) {}

bool CommitRounds::lets_pass(const Chunk& chunk, Semaphore::Permit& permit) {
  const uint32_t blocks = chunk.map.unplaced_blocks();
  if (blocks == 0) return true;
  if (!chunk.in_kv || chunk.install || blocks > kShortCommitBlocks || runs_.wants_log(1)) return false;
  if (!runs_.wants_log(blocks)) gives_way_until_ = io_.clock().now() + kRoundsGiveWay;
  return short_blocks_.try_acquire(blocks, permit);
}

Task<Result<std::vector<LogPlace>>> CommitRounds::store(const Chunk& chunk, uint32_t blocks, Take take) {
  waiting_.push_back({.order = {chunk.owner.inode, chunk.owner.index, chunk.id},
                      .blocks = blocks,
                      .take = std::move(take),
                      .done = Promise<std::vector<LogPlace>>(io_.executor())});
  Future<std::vector<LogPlace>> done = waiting_.back().done.future();
  if (!std::exchange(running_, true)) io_.spawn(run());
  Result<std::vector<LogPlace>> places = co_await std::move(done);
  co_return places;
}

Task<void> CommitRounds::run() {
  while (!waiting_.empty()) {
    (void)co_await io_.sleep_for(kRoundGathers);
    co_await run_round(next_members());
  }
  running_ = false;
}

std::vector<CommitRounds::Member> CommitRounds::next_members() {
  std::vector<Member> members;
  for (uint32_t blocks = 0; !waiting_.empty() && blocks < kRoundBlocks; waiting_.pop_front()) {
    blocks += waiting_.front().blocks;
    members.push_back(std::move(waiting_.front()));
  }
  std::ranges::sort(members, {}, &Member::order);
  return members;
}

Task<void> CommitRounds::run_round(std::vector<Member> members) {
  std::vector<BlockBytes> all;
  for (Member& member : members) {
    std::vector<BlockBytes> own = member.take();
    if (!runs_.wants_log(static_cast<uint32_t>(own.size())) && is_mostly_empty(own)) own.clear();
    member.blocks = static_cast<uint32_t>(own.size());
    std::ranges::move(own, std::back_inserter(all));
  }
  Result<std::vector<LogPlace>> places;
  if (runs_.wants_log(static_cast<uint32_t>(all.size()))) places = co_await write(std::move(all));
  size_t next = 0;
  for (Member& member : members) {
    // On a full disk, the key-value store may still use the reserve.
    const bool fits_inline = places.failed_with(ErrorCode::kNoSpace) && !runs_.wants_log(member.blocks);
    if (!places && !fits_inline) {
      member.done.set(places.error());
    } else if (!places || places->empty()) {
      member.done.set(std::vector<LogPlace>());
    } else {
      const auto first = places->begin() + static_cast<ptrdiff_t>(std::exchange(next, next + member.blocks));
      member.done.set(std::vector<LogPlace>(first, first + member.blocks));
    }
  }
}

Task<Result<std::vector<LogPlace>>> CommitRounds::write(std::vector<BlockBytes> blocks) {
  std::vector<LogPlace> places;
  while (places.size() < blocks.size()) {
    size_t count = blocks.size() - places.size();
    if (io_.clock().now() < gives_way_until_) count = std::min(count, kGivingWayBlocks);
    const auto first = std::make_move_iterator(blocks.begin() + static_cast<ptrdiff_t>(places.size()));
    std::vector<BlockBytes> step(first, first + static_cast<ptrdiff_t>(count));
    const Result<std::vector<LogPlace>> stored = co_await runs_.store(std::move(step));
    if (!stored) {
      runs_.free(ranges_of(std::move(places)));
      co_return stored.error();
    }
    places.insert(places.end(), stored->begin(), stored->end());
  }
  co_return places;
}

}  // namespace cairn
