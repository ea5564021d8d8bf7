#include "chunkserver/store/parts/store_flusher.h"

#include "chunkserver/store/owned_task.h"
#include "common/base/log.h"
#include "common/base/part_id.h"

namespace cairn {
namespace {

constexpr Duration kFlushAge = 4s;                // leaves a second of kMaxUnsyncedAge for the disk
constexpr uint64_t kChunkFlushBytes = 16 * kMiB;  // per chunk: made durable without waiting for kFlushAge
// All parts of a chunk are complete at the same moment. Syncing them only then would delay the clients of their disks.
constexpr uint64_t kPartFlushBytes = kMiB;
constexpr size_t kFlushesMax = 256;               // concurrent commits: they share batches
constexpr Duration kRetryDelay = 1s;

}  // namespace

StoreFlusher::StoreFlusher(uint64_t limit_bytes, bool hard_disk, StoreHealth& health, TaskGroup& tasks, Commit commit)
    : limit_bytes_(limit_bytes),
      hard_disk_(hard_disk),
      health_(health),
      tasks_(tasks),
      commit_(std::move(commit)),
      memory_freed_(tasks.executor()),
      kick_(tasks.executor()),
      flushed_(tasks.executor()) {
  health_.on_end([this] {
    memory_freed_.notify_all();
    kick_.notify_all();
  });
  tasks_.on_stop([this] {
    kick_.notify_all();
    flushed_.notify_all();
  });
}

void StoreFlusher::recount(Chunk& chunk) {
  FlushState& state = chunk.flush;
  uint64_t bytes = uint64_t{chunk.map.overlay_blocks()} * kBlockSizeBytes;
  uint64_t memory_only = uint64_t{chunk.map.memory_only_blocks()} * kBlockSizeBytes;
  bool less = bytes < state.counted_bytes_;
  unsynced_bytes_ += bytes - state.counted_bytes_;
  memory_only_bytes_ += memory_only - state.counted_memory_only_bytes_;
  state.counted_bytes_ = bytes;
  state.counted_memory_only_bytes_ = memory_only;
  if (less) memory_freed_.notify_all();
}

void StoreFlusher::mark_dirty(const ChunkPtr& chunk) {
  if (chunk->removed || health_.failed()) return;
  FlushState& state = chunk->flush;
  if (!state.dirty_since_) {
    state.dirty_since_ = tasks_.clock().now();
    dirty_.emplace_back(*state.dirty_since_, chunk);
    if (!running_) {
      running_ = true;
      tasks_.spawn(run());
    }
  }
  const uint64_t flush_bytes = is_part(chunk->id) ? kPartFlushBytes : kChunkFlushBytes;
  if (!hard_disk_ && uint64_t{chunk->map.overlay_blocks()} * kBlockSizeBytes >= flush_bytes) start(chunk);
  if (pressed()) kick_.notify_all();
}

Task<Result<void>> StoreFlusher::wait_for_memory(TimePoint deadline) {
  while (unsynced_bytes_ >= limit_bytes_) {
    Result<void> ready = health_.usable();
    if (!ready) co_return ready;
    kick_.notify_all();
    Result<void> waited = co_await memory_freed_.wait_until(tasks_.clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kOverload, health_.folder() + ": the disk cannot keep up with the writes");
  }
  co_return Result<void>{};
}

Task<void> StoreFlusher::run() {
  while (!dirty_.empty() && !health_.failed() && !tasks_.stop_requested()) {
    auto [since, chunk] = dirty_.front();
    if (chunk->removed || chunk->flush.flushing_ || chunk->flush.dirty_since_ != since) {
      dirty_.pop_front();
      continue;
    }
    if (flushes_ >= kFlushesMax) {
      chunk.reset();
      co_await flushed_.wait();
      continue;
    }
    TimePoint due = since + kFlushAge;
    if (!pressed() && tasks_.clock().now() < due) {
      chunk.reset();
      Result<void> kicked = co_await kick_.wait_until(tasks_.clock(), due);
      (void)kicked;  // woken or timed out: check again
      continue;
    }
    dirty_.pop_front();
    start(chunk);
  }
  if (health_.failed()) dirty_.clear();
  running_ = false;
}

void StoreFlusher::start(const ChunkPtr& chunk) {
  if (chunk->flush.flushing_ || chunk->removed) return;
  chunk->flush.flushing_ = true;
  ++flushes_;
  tasks_.spawn(flush_one(chunk));
}

Task<void> StoreFlusher::flush_one(ChunkPtr chunk) {
  Result<void> done = co_await commit_(chunk);
  if (!done && !health_.failed() && !chunk->removed) {
    log_warning("store.flush_failed", "chunk={} error={}", to_string(chunk->id), quoted(done.error().message()));
    Result<void> slept = co_await tasks_.sleep_for(kRetryDelay);
    (void)slept;
  }
  chunk->flush.flushing_ = false;
  --flushes_;
  flushed_.notify_all();
  // More data may have arrived during the flush, and run() may have skipped its entry for that reason.
  if (chunk->flush.dirty_since_) {
    mark_clean(*chunk);
    mark_dirty(chunk);
  }
}

// Many in parallel, so that they share batches.
Task<void> StoreFlusher::flush_all(std::vector<ChunkPtr> chunks) {
  while (!chunks.empty()) {
    std::vector<Future<void>> flushes;
    while (!chunks.empty() && flushes.size() < kFlushesMax) {
      flushes.push_back(start_owned(tasks_, flush_idle(std::move(chunks.back()))));
      chunks.pop_back();
    }
    for (Future<void>& flush : flushes) {
      Result<void> done = co_await std::move(flush);
      if (!done) log_error("store.close", "directory={} error={}", health_.folder(), quoted(done.error().message()));
    }
  }
}

Task<Result<void>> StoreFlusher::flush_idle(ChunkPtr chunk) {
  co_await chunk->wait_until_idle();
  Result<void> done = co_await commit_(chunk);
  if (chunk->removed) done = {};
  co_return done;
}

}  // namespace cairn
