// StoreCompression builds the parts that compress a store, with their own thread. Only a directory with
// StoreIdentity::compressed has one.
//
// Event-loop thread only. Destroy the tasks of the store before it, and its key-value store after it.
#pragma once

#include <memory>

#include "chunkserver/store/compression/index_compressor.h"
#include "chunkserver/store/compression/segment_compressor.h"
#include "chunkserver/store/parts/store_recovery.h"

namespace cairn {

struct StoreCompression {
  // `plain_bodies`: as in RecoveredStore.
  StoreCompression(World& world, const StoreOptions& options, uint64_t plain_bodies, KvStore& kv, ValueLog& log,
                   SegmentWatch& watch, DiskMeter& meter, BatchQueue& batches, SpaceGuard& space, StoreHealth& health,
                   TaskGroup& tasks)
      : is_on(options.compress),
        pool(world.make_pool("store-compress", 1)),
        pace(meter, space, tasks),
        rewriter(world.disk(), kv, *pool, log, watch, pace, health, tasks),
        segments(options, log, rewriter, pace, batches, space, health, tasks),
        index(plain_bodies, merge_space(options), kv, *pool, pace, batches, space, health, tasks) {}

  // Call it after the first SpaceGuard::sample().
  void start() {
    segments.start();
    index.start();
  }

  const bool is_on;  // otherwise it only frees the space of compressed segments
  const std::unique_ptr<BlockingPool> pool;
  CompressionPace pace;
  SegmentRewriter rewriter;
  SegmentCompressor segments;
  IndexCompressor index;
};

}  // namespace cairn
