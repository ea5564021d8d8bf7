// BatchQueue writes the changes of many commits to the key-value store in one synced batch. Changes that wait together
// share the sync, up to about 8 MiB per batch. Batches are written one after another, in the order of commit().
//
// Event-loop thread only. The task that writes belongs to the given group. A batch that fails fails the store, because
// the changes have already been applied in memory. On a full disk, the queue first reclaims space and retries for about
// 5 s. Later commits wait meanwhile.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_writer.h"
#include "chunkserver/store/parts/log_runs.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/parts/store_numbers.h"
#include "common/kv/kv_store.h"
#include "common/runtime/future.h"
#include "common/runtime/task_group.h"

namespace cairn {

class BatchQueue {
 public:
  // `pool` has one thread. Calls `reclaim` after each successful batch.
  BatchQueue(KvStore& kv, BlockingPool& pool, ValueLog& log, SegmentRecords& segments, LogRuns& runs,
             StoreNumbers& numbers, StoreHealth& health, TaskGroup& io, std::function<void()> reclaim);

  // Calls `build` to add the changes to a batch, and returns when they are durable. `build` must not fail. `blocks`:
  // the data that it will add. The queue may first write these to the value log and set their `place`, because a second
  // sync costs less than LevelDB's repeated copying of large data.
  Task<Result<void>> commit(std::move_only_function<void(BatchWriter&)> build,
                            std::vector<ExtentMap::Pending>* blocks = nullptr);

 private:
  struct Job {
    std::move_only_function<void(BatchWriter&)> build;
    std::vector<ExtentMap::Pending>* blocks;  // may be null
    Promise<void> done;
  };
  Task<void> run();
  // Moves the jobs' blocks to the value log if together they exceed the inline limit, and the log has space. Leaves out
  // jobs whose blocks are less than half full on average. Returns how many jobs can be in the next batch.
  Task<size_t> place_together();
  Task<Result<void>> write(std::shared_ptr<BatchWriter> writer);

  KvStore& kv_;
  BlockingPool& pool_;
  ValueLog& log_;
  SegmentRecords& segments_;
  LogRuns& runs_;
  StoreNumbers& numbers_;
  StoreHealth& health_;
  TaskGroup& io_;
  const std::function<void()> reclaim_;

  std::deque<Job> jobs_;
  bool running_ = false;
};

}  // namespace cairn
