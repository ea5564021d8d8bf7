// LogRuns writes runs of blocks to the value log: long ones as they arrive, and shorter ones of the same chunk when
// they add up. A few blocks stay in memory until a batch stores them in the key-value store, because LevelDB writes a
// value about ten times until it reaches its final table.
//
// Event-loop thread only. A write that fails fails the store: the data is only in memory, and the writer must send it
// to other servers.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/store/chunk.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/store_flusher.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/space/space_guard.h"
#include "common/runtime/task_group.h"

namespace cairn {

class LogRuns {
 public:
  // `io`: for the writes; `tasks`: for anything that may start them.
  LogRuns(uint32_t inline_limit_bytes, ValueLog& log, SpaceGuard& space, StoreFlusher& flusher, StoreHealth& health,
          TaskGroup& io, TaskGroup& tasks);

  // Whether so many blocks that are stored together belong into the value log.
  bool wants_log(uint32_t blocks) const { return blocks > inline_limit_blocks_; }
  // Whether data stays in memory until its commit, which then needs CommitRounds. True on a hard disk, unless that is
  // almost full: data that is accepted must then have its space.
  bool waits_for_rounds() const;
  // Whether a write of so many blocks goes to the value log as it arrives.
  bool writes_at_once(uint32_t blocks) const { return wants_log(blocks) && !waits_for_rounds(); }

  // ---- blocks of a write, which become durable with the chunk's next commit

  // Allocates places for them, in as few runs as possible. kNoSpace.
  Task<Result<std::vector<LogRange>>> allocate(uint32_t blocks);
  // Returns runs that are not needed.
  void free(const std::vector<LogRange>& runs);
  // Replaces the chunk's blocks from `first_block` on, and starts to write them to `runs`, if there are any.
  void put(const ChunkPtr& chunk, uint32_t first_block, const Buffer& data, const std::vector<uint32_t>& checksums,
           const std::vector<LogRange>& runs);

  // ---- blocks that are in memory

  // Starts to write the chunk's blocks that have no place yet, if they add up to 1 MiB.
  void spill(const ChunkPtr& chunk);
  // The same if they exceed the inline limit together, wherever in the chunk they are. A commit calls it, and then
  // waits for the writes (Chunk::log_writes) and syncs the log.
  Task<Result<void>> place_overlay(ChunkPtr chunk);

  // Stores blocks of any chunks. They are durable when it returns the place of each.
  Task<Result<std::vector<LogPlace>>> store(std::vector<BlockBytes> blocks);

 private:
  Task<void> write(ChunkPtr chunk, LogPlace place, std::vector<BlockBytes> blocks);
  Task<void> run_spill(ChunkPtr chunk);

  const uint32_t inline_limit_blocks_;
  ValueLog& log_;
  SpaceGuard& space_;
  StoreFlusher& flusher_;
  StoreHealth& health_;
  TaskGroup& io_;
  TaskGroup& tasks_;
};

}  // namespace cairn
