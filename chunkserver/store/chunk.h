// Chunk is the store's state in memory of one copy of a chunk. A copy that is being filled (install) has a Chunk of its
// own, next to the one that it will replace.
//
// Event-loop thread only. Shared by ChunkTable and the tasks that use the chunk: after an await, a task must check
// `removed`.
//
// Locks, in the order in which a task may take them:
// 1. the BlocksLock, to change blocks in memory. Its holder may wait for memory, which commits free.
// 2. `commit_mutex`, to change the chunk's records in the key-value store. A task that replaces a chunk takes that of
//    the old copy (or of a relative that it shares blocks with) first, then that of the new one.
// 3. the queue of BatchQueue, and the mutex of ValueLog::make_room().
#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/extent_map.h"
#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/space_account.h"
#include "common/base/check.h"
#include "common/runtime/sync.h"

namespace cairn {

// A write to a part of one block.
struct BlockPatch {
  uint32_t first_byte = 0;  // in the block
  uint32_t bytes = 0;
  Buffer data;  // empty: zeros

  void apply_to(std::span<std::byte> block) const;
};

// State that exists only while a copy is being filled.
struct Install {
  SpaceFor space_for = SpaceFor::kNewData;
  std::bitset<kBlocksPerChunk> complete;  // filled, or completely written: filling it again would undo a newer write
  // Partial writes to blocks that are not filled yet. They are applied in order when the block is filled.
  std::map<uint32_t, std::vector<BlockPatch>> patches;
  uint32_t cut_at = kChunkSizeBytes;  // the lowest truncation: filled data past it does not count

  void set_complete(uint32_t block) {
    complete.set(block);
    patches.erase(block);
  }
  void patch(uint32_t block, BlockPatch write) {
    CHECK(!complete[block]);
    patches[block].push_back(std::move(write));
  }
};

// The writes of one chunk to the value log, numbered from 1. LogRuns starts them.
class LogWrites {
 public:
  explicit LogWrites(Executor& executor) : ended_(executor) {}
  uint64_t next() const { return next_; }
  // Waits until all writes with lower numbers have ended.
  Task<void> wait_below(uint64_t number) {
    while (!running_.empty() && *running_.begin() < number)
      co_await ended_.wait();
  }

 private:
  friend class LogRuns;
  uint64_t begin() {
    running_.insert(next_);
    return next_++;
  }
  void end(uint64_t number) {
    running_.erase(number);
    ended_.notify_all();
  }

  uint64_t next_ = 1;
  std::set<uint64_t> running_;
  Condition ended_;
  bool spilling_ = false;  // a task is moving data from memory to the value log
};

// What StoreFlusher knows about a chunk.
class FlushState {
  friend class StoreFlusher;
  std::optional<TimePoint> dirty_since_;  // the time of its oldest change that is not in a commit
  bool flushing_ = false;
  uint64_t counted_bytes_ = 0;  // its part of the flusher's totals
  uint64_t counted_memory_only_bytes_ = 0;
};

struct Chunk {
  // The chunk begins in the state of `record`.
  Chunk(Executor& executor, ChunkId id_in, const StoredChunkRecord& record);

  const ChunkId id;
  const BodyId body;

  // As of the newest accepted write. Changed with the BlocksLock.
  uint64_t sequence = 0;
  uint32_t length_bytes = 0;
  OwnerHint owner;
  ExtentMap map;
  std::unique_ptr<Install> install;  // while it is being filled

  // Changed with the commit_mutex. A commit sets `synced_sequence` and `in_kv` when its batch is durable, but the other
  // fields already when the batch is built.
  uint64_t version = 0;
  uint64_t synced_sequence = 0;
  ChunkState state = ChunkState::kOpen;
  uint32_t allocated_blocks = 0;
  uint32_t boot = 0;   // the machine's count of restarts when this copy was last known to be complete
  bool in_kv = false;  // the key-value store has data of it

  // These take effect immediately, before the batch that records them.
  uint64_t lowest_version = 0;  // the target of a pending version bump; otherwise `version`
  bool sealing = false;
  bool removed = false;

  Condition may_write;  // notified when a waiting write may proceed, or must fail
  Mutex commit_mutex;
  LogWrites log_writes;
  FlushState flush;

  // The current fields, as a record. It matches the key-value store only if the chunk has no unsynced data.
  StoredChunkRecord record() const;
  bool sealed() const { return state == ChunkState::kSealed; }
  bool unsynced() const { return !in_kv || map.has_overlay() || sequence > synced_sequence; }
  // kOldVersion, kNewVersion. During a version bump, only the new version is right.
  Result<void> check_version(uint64_t wanted) const;

  // Whether a task has the BlocksLock.
  bool applying() const { return applying_; }
  Task<void> wait_until_idle() {
    while (applying_)
      co_await may_write.wait();
  }

 private:
  friend class BlocksLock;
  bool applying_ = false;
};
using ChunkPtr = std::shared_ptr<Chunk>;

// ---- errors that several parts of the store return

Error was_removed(ChunkId id);                         // kNotFound
Error still_being_copied(ChunkId id);                  // kMissingWrites
Error not_being_copied(ChunkId id);                    // kNotFound
Error damaged_block(ChunkId id, uint32_t block);       // kCorrupt: on the disk
Error damaged_on_arrival(ChunkId id, uint32_t block);  // kCorrupt: in a request

// The exclusive right to change a chunk's blocks, held until it is destroyed. Take it when applying() is false.
class BlocksLock {
 public:
  explicit BlocksLock(ChunkPtr chunk) : chunk_(std::move(chunk)) { CHECK(!std::exchange(chunk_->applying_, true)); }
  BlocksLock(const BlocksLock&) = delete;
  BlocksLock& operator=(const BlocksLock&) = delete;
  ~BlocksLock() {
    chunk_->applying_ = false;
    chunk_->may_write.notify_all();
  }

 private:
  ChunkPtr chunk_;
};

}  // namespace cairn
