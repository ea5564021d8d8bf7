// StoreFlusher commits chunks in the background. It counts the data in memory that is not durable yet, and lets writers
// wait at the limit. It starts a commit 4 s after a chunk's creation or oldest unsynced write, when the chunk has
// 16 MiB unsynced, or when the total reaches half of the limit. A slow disk can therefore exceed kMaxUnsyncedAge.
// A hard disk has no limit per chunk, because each commit costs it several seeks.
//
// Event-loop thread only. Its tasks belong to the given group.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <utility>
#include <vector>

#include "chunkserver/store/chunk.h"
#include "chunkserver/store/parts/store_health.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StoreFlusher {
 public:
  // `commit` makes everything durable that a chunk has accepted.
  using Commit = std::function<Task<Result<void>>(ChunkPtr)>;
  StoreFlusher(uint64_t limit_bytes, bool hard_disk, StoreHealth& health, TaskGroup& tasks, Commit commit);

  // The chunk has data that no commit includes yet.
  void mark_dirty(const ChunkPtr& chunk);
  // All data of the chunk is in a commit, or was dropped.
  void mark_clean(Chunk& chunk) { chunk.flush.dirty_since_.reset(); }
  // Call it after each change of the chunk's overlay.
  void recount(Chunk& chunk);

  // Waits while the limit is reached. kOverload at the deadline.
  Task<Result<void>> wait_for_memory(TimePoint deadline);
  // Makes these chunks durable, after the writes to them that are being applied.
  Task<void> flush_all(std::vector<ChunkPtr> chunks);
  // Accepted data that takes no disk space yet.
  uint64_t memory_only_bytes() const { return memory_only_bytes_; }

 private:
  bool pressed() const { return unsynced_bytes_ >= limit_bytes_ / 2; }
  Task<void> run();
  void start(const ChunkPtr& chunk);
  Task<void> flush_one(ChunkPtr chunk);
  Task<Result<void>> flush_idle(ChunkPtr chunk);

  const uint64_t limit_bytes_;
  const bool hard_disk_;
  StoreHealth& health_;
  TaskGroup& tasks_;
  const Commit commit_;

  uint64_t unsynced_bytes_ = 0;
  uint64_t memory_only_bytes_ = 0;
  Condition memory_freed_;
  // By age. An entry is outdated unless its time is the chunk's dirty_since_.
  std::list<std::pair<TimePoint, ChunkPtr>> dirty_;
  bool running_ = false;
  Condition kick_;
  size_t flushes_ = 0;
  Condition flushed_;
};

}  // namespace cairn
