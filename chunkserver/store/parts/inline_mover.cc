#include "chunkserver/store/parts/inline_mover.h"

#include <cstring>
#include <memory>
#include <utility>

#include "chunkserver/store/owned_task.h"
#include "common/base/log.h"
#include "common/base/units.h"

namespace cairn {

namespace {
constexpr uint32_t kMovedAtBlocks = 4 * kMiB / kBlockSizeBytes;
constexpr Duration kMovedAfter = std::chrono::seconds(30);
constexpr Duration kMoverPeriod = std::chrono::seconds(1);
constexpr size_t kMovedTogether = 64;  // chunks; their syncs wait meanwhile

// Runs on a pool.
Result<Buffer> read_inline_blocks(const KvLookup& kv, BodyId body, const std::vector<uint32_t>& blocks) {
  Buffer data = Buffer::zeros(blocks.size() * kBlockSizeBytes);
  for (size_t i = 0; i < blocks.size(); ++i) {
    const Result<std::string> value = kv.get(store_keys::inline_block(body, blocks[i]));
    if (!value) return value.error();
    if (value->size() > kBlockSizeBytes) return Error(ErrorCode::kCorrupt, "an inline block is too long");
    std::memcpy(data.mutable_span().data() + i * kBlockSizeBytes, value->data(), value->size());
  }
  return data;
}
}  // namespace

InlineMover::InlineMover(ChunkTable& chunks, KvReader& reader, LogRuns& runs, CommitRounds& rounds,
                         SegmentRecords& segments, BatchQueue& batches, SpaceGuard& space, TaskGroup& tasks)
    : chunks_(chunks),
      reader_(reader),
      runs_(runs),
      rounds_(rounds),
      segments_(segments),
      batches_(batches),
      space_(space),
      tasks_(tasks),
      blocks_in_memory_(tasks.executor(), kBlocksPerChunk) {}

void InlineMover::added(ChunkId chunk, uint32_t blocks) {
  Additions& additions = additions_[chunk];
  additions.blocks += blocks;
  additions.last = tasks_.clock().now();
  if (!std::exchange(running_, true)) tasks_.spawn(run());
}

std::vector<ChunkId> InlineMover::take_due() {
  std::vector<ChunkId> due;
  for (auto it = additions_.begin(); it != additions_.end() && due.size() < kMovedTogether;) {
    const auto& [chunk, additions] = *it;
    if (additions.blocks < kMovedAtBlocks && tasks_.clock().now() < additions.last + kMovedAfter) {
      ++it;
      continue;
    }
    if (runs_.wants_log(additions.blocks)) due.push_back(chunk);
    it = additions_.erase(it);
  }
  return due;
}

// Moves many chunks at a time, so that they share a round.
Task<void> InlineMover::run() {
  while (!additions_.empty()) {
    const Result<void> slept = co_await tasks_.sleep_for(kMoverPeriod);
    if (!slept) break;
    std::vector<std::pair<ChunkId, Future<void>>> moves;
    for (const ChunkId chunk : take_due())
      moves.emplace_back(chunk, start_owned(tasks_, move(chunk)));
    for (auto& [chunk, future] : moves) {
      const Result<void> moved = co_await std::move(future);
      if (!moved) log_debug("store.not_moved", "chunk={} error={}", chunk, quoted(moved.error().message()));
    }
  }
  running_ = false;
}

Task<Result<void>> InlineMover::move(ChunkId id) {
  const Result<ChunkPtr> found = co_await chunks_.find(id);
  if (!found) co_return found.error();
  const Semaphore::Permit permit = co_await (*found)->commit_mutex.lock();
  if ((*found)->removed) co_return was_removed(id);
  const Result<void> moved = co_await move_locked(*found);
  co_return moved;
}

// The blocks keep their checksums, so that readers still notice damaged data.
Task<Result<void>> InlineMover::move_locked(ChunkPtr chunk) {
  const Result<void> loaded =
      co_await chunks_.load_groups(chunk, chunk->map.missing_groups(0, blocks_for(chunk->length_bytes)));
  if (!loaded) co_return loaded;
  auto piece = std::make_shared<Piece>();
  std::vector<uint32_t> blocks;
  for (uint32_t group = 0; group < kGroupsPerChunk; ++group) {
    const ExtentGroup* extents = chunk->map.committed(group);
    for (uint32_t i = 0; extents != nullptr && i < kBlocksPerGroup; ++i) {
      if (extents->at(i).kind != BlockKind::kInline) continue;
      blocks.push_back(group * kBlocksPerGroup + i);
      piece->checksums.push_back(extents->at(i).checksum);
    }
  }
  const auto count = static_cast<uint32_t>(blocks.size());
  if (!runs_.wants_log(count)) co_return Result<void>();
  const Semaphore::Permit memory = co_await blocks_in_memory_.acquire(count);
  const Result<void> space = co_await space_.take(uint64_t{count} * kBlockSizeBytes);
  if (!space) co_return space;
  Result<Buffer> data = co_await reader_.run(
      [body = chunk->body, blocks](const KvLookup& kv) { return read_inline_blocks(kv, body, blocks); });
  if (!data) co_return data.error();
  piece->data = std::move(*data);
  Task<Result<std::vector<LogPlace>>> storing = runs_.waits_for_rounds()
                                                    ? rounds_.store(*chunk, count, [piece] { return blocks_of(piece); })
                                                    : runs_.store(blocks_of(piece));
  const Result<std::vector<LogPlace>> places = co_await std::move(storing);
  if (!places) co_return places.error();
  std::vector<ExtentMap::Pending> moves;
  for (uint32_t i = 0; i < count; ++i)
    moves.push_back({.block = blocks[i], .bytes = {.piece = piece, .index = i}, .place = places->at(i)});
  const Result<void> written = co_await batches_.commit(
      [this, &chunk, &moves](BatchWriter& writer) { segments_.add(writer, *chunk, chunk->map.plan(moves)); });
  chunks_.touched(chunk->id);
  co_return written;
}

}  // namespace cairn
