// DiskCache keeps file data on a disk of the mount's machine (docs/decisions/030-disk-cache.md). If that disk is full,
// slow, failing or damaged, reads go to the chunkservers.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "common/base/buffer.h"
#include "common/base/metrics.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/client/cache/block_store.h"
#include "fs/client/cache/cache_options.h"

namespace cairn {

class DiskCache {
 public:
  // Begins to open the cache in the background, if `options` name a directory.
  DiskCache(World& world, DiskCacheOptions options);
  bool enabled() const { return !options_.folder.empty(); }

  struct Block {
    BlockKey key;
    uint32_t size = 0;  // less than kCacheBlockBytes at the end of the file
    // Reads a range of the block from a replica.
    std::function<Task<Result<void>>(uint32_t offset, uint32_t size, Payload* out)> fetch;
    std::function<bool()> unchanged;  // whether the key still names the file's content
  };
  // Reads a range of the block. After a miss, it may fetch and store all of it. Only errors of `fetch` are returned.
  // Pass `unnoted` if no program has asked for the data yet. A miss then does not count for admission, but is put
  // there.
  Task<Result<void>> read(Block block, uint32_t offset, uint32_t size, Payload* out, std::optional<CacheMiss>* unnoted);
  // A program has now read the data of such a miss.
  void note_miss(const CacheMiss& miss);
  // Stores the block, and may evict others that have not been used since `began`.
  Task<Result<void>> warm(Block block, WallTime began, Warmed* out);

  // Waits some seconds for blocks that are being written.
  Task<void> stop();

 private:
  struct Found {
    Buffer data = {};                                       // empty: a miss
    std::optional<int64_t> unused_since_ns = std::nullopt;  // after a miss: see BlockStore::admit()
    std::optional<Error> error = std::nullopt;              // of the disk
  };
  struct Query {
    BlockKey key;
    uint32_t offset = 0;
    uint32_t size = 0;
    std::optional<WallTime> warming = std::nullopt;
  };
  class Filling;

  // Runs `work` on the pool, but waits only until `patience` is over or the cache stops.
  template <class T>
  Task<Result<T>> on_disk(BlockingPool& pool, Duration patience, std::function<Result<T>()> work);
  Task<void> open();
  void close_store();
  bool usable() const { return store_ && world_.clock().now() >= avoid_until_; }
  // Also waits for a fetch of the same block.
  Task<Found> find(Query query);
  static Found look_up(BlockStore& store, const Query& query, int64_t now_ns);
  Task<Result<void>> store(std::unique_ptr<Filling> filling, int64_t unused_since_ns);
  Task<void> store_later(std::unique_ptr<Filling> filling, int64_t unused_since_ns);
  // `source` is the store that has failed; null: none could be opened.
  void note_error(const Error& error, const BlockStore* source);

  World& world_;
  const DiskCacheOptions options_;
  std::shared_ptr<BlockStore> store_;  // shared with the pools; null until it is open
  bool opening_ = false;               // the first attempt is under way
  TimePoint avoid_until_{};
  TimePoint distrust_until_{};                  // until then, a miss fetches no more than was asked for
  std::map<ErrorCode, TimePoint> quiet_until_;  // of the log
  std::map<BlockKey, Buffer> filling_;          // blocks that are being fetched (empty) or written
  Condition changed_;
  Counter& hit_bytes_;
  Counter& miss_bytes_;
  Counter& errors_;
  Gauge& used_bytes_;
  std::unique_ptr<BlockingPool> readers_;
  std::unique_ptr<BlockingPool> writer_;
  TaskGroup tasks_;
};

}  // namespace cairn
