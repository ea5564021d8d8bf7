// StorePurger deletes the contents of removed copies in the background, many in one batch. Those that a restart
// interrupts are deleted after it, because their bodies are marked as doomed in the key-value store.
//
// Event-loop thread only. Its task belongs to the given group.
#pragma once

#include <deque>
#include <vector>

#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_queue.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/space/table_merger.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StorePurger {
 public:
  StorePurger(ValueLog& log, KvReader& reader, SegmentRecords& segments, BatchQueue& batches, TableMerger& merger,
              StoreHealth& health, TaskGroup& tasks);

  // Deletes a body that is marked as doomed. It may be kUnknownBody. `blocks`: its size, if that is known.
  void purge(BodyId body, uint32_t blocks = 1);
  // The size of the bodies that are not deleted yet, including blocks that they share.
  uint64_t queued_bytes() const { return queued_blocks_ * kBlockSizeBytes; }

 private:
  struct Queued {
    BodyId body;
    uint32_t blocks = 0;
  };
  Task<void> run();
  // Replaces the mark of kUnknownBody with marks of the bodies that it stands for, and queues these.
  Task<Result<void>> doom_orphans();
  // Deletes the first bodies, as many as fit into one batch. Returns their number.
  Task<Result<size_t>> purge_some(std::vector<BodyId> bodies);

  ValueLog& log_;
  KvReader& reader_;
  SegmentRecords& segments_;
  BatchQueue& batches_;
  TableMerger& merger_;
  StoreHealth& health_;
  TaskGroup& tasks_;

  std::deque<Queued> doomed_;
  uint64_t queued_blocks_ = 0;
  bool has_orphans_ = false;
  bool running_ = false;
};

}  // namespace cairn
