// SegmentRecords connects the segments of the value log with their records in the key-value store. Each batch that
// changes extents also changes the segments' counts of references, and erases the records of removed segments.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/store/chunk.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_writer.h"
#include "chunkserver/store/parts/store_health.h"
#include "common/runtime/blocking_pool.h"

namespace cairn {

class SegmentRecords {
 public:
  // `log_pool`: for holes in segment files.
  SegmentRecords(ValueLog& log, KvReader& reader, BlockingPool& log_pool, StoreHealth& health)
      : log_(log), reader_(reader), log_pool_(log_pool), health_(health) {}

  // ---- for batches

  // Await it before queueing a batch that adds or drops references to these places: their segments may be shared.
  Task<Result<void>> load_shared(std::vector<LogPlace> places);
  // Adds the change of a chunk's extents, and of the references to the log that come with it.
  void add(BatchWriter& writer, const Chunk& chunk, const ExtentMap::Plan& plan);
  // The last step of each batch: adds the records that have changed since the previous one.
  void finish(BatchWriter& writer);

  // ---- reclaiming space

  // One pass of ValueLog::reclaim(). The next batch erases the records of the removed segments.
  Task<Result<void>> reclaim(uint64_t bytes_max = UINT64_MAX);
  // Turns all dead ranges of the segment into holes, and rewrites the rest if the disk keeps extents. Does nothing for
  // segment 0, and for one that is compressed meanwhile.
  Task<Result<void>> punch_dead(uint32_t segment);

 private:
  ValueLog& log_;
  KvReader& reader_;
  BlockingPool& log_pool_;
  StoreHealth& health_;
  std::vector<uint32_t> removed_;  // segments whose records still exist
};

}  // namespace cairn
