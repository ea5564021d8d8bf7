// StoreCommitter makes chunks durable (docs/internals/protocol.md, "Versions" 3). A commit takes a snapshot of the data
// in memory, waits until its bytes are on disk, and then changes extents, checksums and the chunk's record in one
// batch.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_queue.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/inline_mover.h"
#include "chunkserver/store/parts/log_runs.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/parts/store_flusher.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/parts/store_numbers.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StoreCommitter {
 public:
  StoreCommitter(ChunkTable& chunks, ValueLog& log, LogRuns& runs, CommitRounds& rounds, InlineMover& mover,
                 SegmentRecords& segments, BatchQueue& batches, StoreFlusher& flusher, StoreNumbers& numbers,
                 StoreHealth& health, TaskGroup& tasks);

  // As in ChunkStore.
  Task<std::vector<Result<WriteResult>>> sync(std::vector<SyncItem> items);
  Task<Result<ReplicaStatus>> raise(ChunkId id, uint64_t from_version, uint64_t to_version);
  Task<Result<ReplicaStatus>> seal(ChunkId id, uint64_t version, uint64_t sequence);

  // Makes everything durable that the chunk has accepted.
  Task<Result<void>> commit(ChunkPtr chunk) { return commit_now(std::move(chunk), {}); }
  // The same for a caller that holds the chunk's commit_mutex, and writes the chunk's record itself: `change` adds it
  // to the batch.
  using Change = std::move_only_function<void(BatchWriter&, StoredChunkRecord)>;
  Task<Result<void>> commit_with(ChunkPtr chunk, Change change) {
    return commit_locked(std::move(chunk), {}, std::move(change));
  }

 private:
  // What a commit should achieve, besides making accepted writes durable.
  struct Goal {
    uint64_t raise_to = 0;  // the new version; 0: unchanged
    std::optional<uint64_t> seal_at;  // seal the chunk, if this is its last accepted write
  };
  // What a commit makes durable. Writes that arrive after take() belong to the next one.
  struct Snapshot {
    std::vector<ExtentMap::Pending> pending;
    StoredChunkRecord record;
    uint64_t log_writes_before = 0;
  };

  Snapshot take(Chunk& chunk);
  // Takes the snapshot, and does all steps up to the batch. After an error, the data is dirty again.
  Task<Result<Snapshot>> take_and_prepare(ChunkPtr chunk, bool in_round);
  Task<Result<WriteResult>> sync_one(SyncItem item);
  // Completes even if the caller is destroyed.
  Task<Result<void>> commit_owned(ChunkPtr chunk, Goal goal);
  Task<Result<void>> commit_now(ChunkPtr chunk, Goal goal);
  Task<Result<void>> commit_locked(ChunkPtr chunk, Goal goal, Change change);
  Task<Result<void>> prepare(ChunkPtr chunk, const std::vector<ExtentMap::Pending>* pending,
                             uint64_t log_writes_before);

  ChunkTable& chunks_;
  ValueLog& log_;
  LogRuns& runs_;
  CommitRounds& rounds_;
  InlineMover& mover_;
  SegmentRecords& segments_;
  BatchQueue& batches_;
  StoreFlusher& flusher_;
  StoreNumbers& numbers_;
  StoreHealth& health_;
  TaskGroup& tasks_;
};

}  // namespace cairn
