// StoreRemover removes chunks, and copies that are no longer needed. The key-value store forgets a chunk first; its
// contents are deleted later (StorePurger).
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_queue.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/store_flusher.h"
#include "chunkserver/store/parts/store_numbers.h"
#include "chunkserver/store/space/store_purger.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StoreRemover {
 public:
  StoreRemover(ChunkTable& chunks, ValueLog& log, BatchQueue& batches, StoreFlusher& flusher, StorePurger& purger,
               StoreNumbers& numbers, StoreHealth& health, TaskGroup& tasks)
      : chunks_(chunks),
        log_(log),
        batches_(batches),
        flusher_(flusher),
        purger_(purger),
        numbers_(numbers),
        health_(health),
        tasks_(tasks) {}

  // As in ChunkStore.
  Task<Result<void>> remove(ChunkId id, uint64_t up_to_version);
  // Removes the copy that is being filled, if there is one.
  Task<Result<void>> remove_incoming(ChunkId id);
  // Drops a copy's data. The caller holds its commit_mutex. If the copy is in the key-value store, its body must
  // already be marked as doomed.
  void discard(const ChunkPtr& copy);
  // Drops the data of a chunk whose damaged record was replaced or erased. kUnknownBody must be marked as doomed.
  void discard_damaged() { purger_.purge(kUnknownBody); }

 private:
  Task<Result<void>> remove_now(ChunkId id, uint64_t up_to_version);
  Task<Result<void>> remove_damaged(ChunkId id);

  ChunkTable& chunks_;
  ValueLog& log_;
  BatchQueue& batches_;
  StoreFlusher& flusher_;
  StorePurger& purger_;
  StoreNumbers& numbers_;
  StoreHealth& health_;
  TaskGroup& tasks_;
};

}  // namespace cairn
