// IndexCompressor makes LevelDB write its old tables again, once, after compression was turned on. LevelDB compresses
// new tables, but would never touch those with old files. The record store_keys::plain_bodies() has the progress: the
// small data of lower bodies may still be plain.
//
// Event-loop thread only. Its task belongs to the given group.
#pragma once

#include <cstdint>

#include "chunkserver/store/compression/compression_pace.h"
#include "chunkserver/store/parts/batch_queue.h"
#include "common/kv/kv_store.h"

namespace cairn {

// For the batch of a start. Returns the value of the record, which exists only while the directory compresses.
// `next_body`: as in StoreRecord.
Result<uint64_t> recover_plain_bodies(const KvStore& kv, bool compresses, uint64_t next_body, WriteBatch& batch);

class IndexCompressor {
 public:
  // `plain_bodies`: from recover_plain_bodies(). `merge_bytes`: as for TableMerger. No request may wait for `pool`.
  IndexCompressor(uint64_t plain_bodies, uint64_t merge_bytes, KvStore& kv, BlockingPool& pool, CompressionPace& pace,
                  BatchQueue& batches, const SpaceGuard& space, StoreHealth& health, TaskGroup& tasks)
      : plain_bodies_(plain_bodies),
        merge_bytes_(merge_bytes),
        kv_(kv),
        pool_(pool),
        pace_(pace),
        batches_(batches),
        space_(space),
        health_(health),
        tasks_(tasks) {}

  // Call it after the first SpaceGuard::sample().
  void start() { tasks_.spawn(run()); }

 private:
  Task<void> run();
  // The bodies [first, end).
  Task<Result<void>> merge(uint64_t first, uint64_t end);

  uint64_t plain_bodies_;
  const uint64_t merge_bytes_;
  KvStore& kv_;
  BlockingPool& pool_;
  CompressionPace& pace_;
  BatchQueue& batches_;
  const SpaceGuard& space_;
  StoreHealth& health_;
  TaskGroup& tasks_;
};

}  // namespace cairn
