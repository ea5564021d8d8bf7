// InlineMover moves a chunk's inline blocks to the value log, in their order. Clones can share them there. On a hard
// disk, it also moves the short additions that went to the key-value store first (CommitRounds::lets_pass).
//
// Event-loop thread only. Its tasks belong to the given group.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "chunkserver/store/hard_disks/commit_rounds.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/parts/batch_queue.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/log_runs.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/space/space_guard.h"
#include "common/runtime/task_group.h"

namespace cairn {

class InlineMover {
 public:
  InlineMover(ChunkTable& chunks, KvReader& reader, LogRuns& runs, CommitRounds& rounds, SegmentRecords& segments,
              BatchQueue& batches, SpaceGuard& space, TaskGroup& tasks);

  // A commit has added inline blocks. They move when there are 4 MiB, or after 30 s without more. A restart forgets
  // this, and they then move with the chunk's next additions.
  void added(ChunkId chunk, uint32_t blocks);
  // Does nothing if the blocks are within the inline limit. After an error, they stay where they are. The caller holds
  // the chunk's commit_mutex.
  Task<Result<void>> move_locked(ChunkPtr chunk);

 private:
  struct Additions {
    uint32_t blocks = 0;
    TimePoint last{};
  };

  Task<void> run();
  std::vector<ChunkId> take_due();
  Task<Result<void>> move(ChunkId id);

  ChunkTable& chunks_;
  KvReader& reader_;
  LogRuns& runs_;
  CommitRounds& rounds_;
  SegmentRecords& segments_;
  BatchQueue& batches_;
  SpaceGuard& space_;
  TaskGroup& tasks_;
  std::map<ChunkId, Additions> additions_;
  bool running_ = false;
  Semaphore blocks_in_memory_;
};

}  // namespace cairn
