#include "chunkserver/store/parts/log_runs.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

namespace cairn {
namespace {

constexpr uint32_t kSpillBlocks = kMiB / kBlockSizeBytes;  // per chunk

}  // namespace

LogRuns::LogRuns(uint32_t inline_limit_bytes, ValueLog& log, SpaceGuard& space, StoreFlusher& flusher,
                 StoreHealth& health, TaskGroup& io, TaskGroup& tasks)
    : inline_limit_blocks_(inline_limit_bytes / kBlockSizeBytes),
      log_(log),
      space_(space),
      flusher_(flusher),
      health_(health),
      io_(io),
      tasks_(tasks) {}

bool LogRuns::waits_for_rounds() const {
  return log_.hard_disk() && space_.is_ample();
}

Task<Result<std::vector<LogRange>>> LogRuns::allocate(uint32_t blocks) {
  std::vector<LogRange> runs;
  while (blocks > 0) {
    uint32_t part = std::min(blocks, log_.max_run_blocks());
    std::optional<LogPlace> place = log_.allocate(part);
    if (!place) {
      Result<void> room = co_await log_.make_room(part, space_.free_bytes() / 4);
      if (!room && !room.failed_with(ErrorCode::kAgain)) {
        free(runs);
        health_.fail_if_disk(room.error());
        co_return room.error();
      }
      continue;
    }
    runs.push_back({*place, part});
    blocks -= part;
  }
  co_return runs;
}

void LogRuns::free(const std::vector<LogRange>& runs) {
  std::vector<LogPlace> places;
  for (const LogRange& run : runs) {
    for (uint32_t i = 0; i < run.blocks; ++i)
      places.push_back(run.place.plus(i));
  }
  log_.free_uncommitted(places);
}

void LogRuns::put(const ChunkPtr& chunk, uint32_t first_block, const Buffer& data,
                  const std::vector<uint32_t>& checksums, const std::vector<LogRange>& runs) {
  std::vector<LogPlace> unused;
  auto put_piece = [&](uint32_t at, uint32_t blocks, LogPlace place) {
    auto sums = checksums.begin() + at;
    auto piece = std::make_shared<Piece>(data.slice(at * kBlockSizeBytes, blocks * kBlockSizeBytes),
                                         std::vector(sums, sums + blocks));
    chunk->map.put(first_block + at, piece, place, unused);
    return piece;
  };
  if (runs.empty()) put_piece(0, static_cast<uint32_t>(checksums.size()), {});
  uint32_t at = 0;
  for (const LogRange& run : runs) {
    io_.spawn(write(chunk, run.place, blocks_of(put_piece(at, run.blocks, run.place))));
    at += run.blocks;
  }
  log_.free_uncommitted(unused);
}

Task<void> LogRuns::write(ChunkPtr chunk, LogPlace place, std::vector<BlockBytes> blocks) {
  const uint64_t number = chunk->log_writes.begin();
  Result<void> written = co_await log_.write(place, std::move(blocks));
  if (!written) health_.fail(written.error());
  chunk->log_writes.end(number);
}

void LogRuns::spill(const ChunkPtr& chunk) {
  if (chunk->map.unplaced_blocks() < kSpillBlocks || chunk->log_writes.spilling_ || !writes_at_once(kSpillBlocks))
    return;
  chunk->log_writes.spilling_ = true;
  tasks_.spawn(run_spill(chunk));
}

Task<void> LogRuns::run_spill(ChunkPtr chunk) {
  Result<void> placed = co_await place_overlay(chunk);
  if (!placed) health_.fail_if_disk(placed.error());  // a sync will report a full disk
  chunk->log_writes.spilling_ = false;
  flusher_.recount(*chunk);
}

Task<Result<void>> LogRuns::place_overlay(ChunkPtr chunk) {
  while (wants_log(chunk->map.unplaced_blocks())) {
    uint32_t blocks = std::min(chunk->map.unplaced_blocks(), log_.max_run_blocks());
    std::optional<LogPlace> place = log_.allocate(blocks);
    if (place) {
      io_.spawn(write(chunk, *place, chunk->map.place_unplaced(blocks, *place)));
      continue;
    }
    Result<void> room = co_await log_.make_room(blocks, space_.free_bytes() / 4);
    if (!room && !room.failed_with(ErrorCode::kAgain)) co_return room;
  }
  flusher_.recount(*chunk);
  co_return Result<void>{};
}

Task<Result<std::vector<LogPlace>>> LogRuns::store(std::vector<BlockBytes> blocks) {
  Result<std::vector<LogRange>> runs = co_await allocate(static_cast<uint32_t>(blocks.size()));
  if (!runs) co_return runs.error();
  std::vector<LogPlace> places;
  places.reserve(blocks.size());
  std::vector<uint32_t> segments;
  for (const LogRange& run : *runs) {
    auto first = std::make_move_iterator(blocks.begin() + static_cast<std::ptrdiff_t>(places.size()));
    std::vector<BlockBytes> part(first, first + run.blocks);
    for (uint32_t i = 0; i < run.blocks; ++i)
      places.push_back(run.place.plus(i));
    segments.push_back(run.place.segment);
    Result<void> written = co_await log_.write(run.place, std::move(part));
    if (!written) {
      health_.fail(written.error());
      co_return written.error();
    }
  }
  Result<void> synced = co_await log_.sync(std::move(segments));
  if (!synced) {
    health_.fail(synced.error());
    co_return synced.error();
  }
  co_return places;
}

}  // namespace cairn
