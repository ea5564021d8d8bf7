// StoreInstaller fills a copy from another replica, next to the existing one, while new writes may already go to it
// (ChunkStore, "filling a copy from another replica").
//
// Commits store the data of an unfinished copy, but no chunk record. Its first batch marks its body as doomed, so a
// restart deletes it. One batch in finish() writes the record, erases that mark, and marks the old body as doomed.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/log_runs.h"
#include "chunkserver/store/parts/store_committer.h"
#include "chunkserver/store/parts/store_flusher.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/parts/store_numbers.h"
#include "chunkserver/store/parts/store_remover.h"
#include "chunkserver/store/space/space_guard.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StoreInstaller {
 public:
  StoreInstaller(ChunkTable& chunks, LogRuns& runs, SpaceGuard& space, StoreFlusher& flusher, StoreCommitter& committer,
                 StoreRemover& remover, StoreNumbers& numbers, StoreHealth& health, TaskGroup& tasks);

  // These are begin_install(), fill(), finish_install() and abandon_install() of ChunkStore.
  Task<Result<void>> begin(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner);
  Task<Result<void>> fill(ChunkId id, uint64_t version, uint32_t offset, Payload data, std::vector<uint32_t> checksums);
  Task<Result<ReplicaStatus>> finish(ChunkId id, uint64_t version, uint32_t length_bytes, Installed as);
  Task<Result<void>> abandon(ChunkId id, uint64_t version);

 private:
  Result<ChunkPtr> find_incoming(ChunkId id, uint64_t version);
  Task<Result<void>> fill_now(ChunkPtr chunk, uint32_t offset, Payload data, std::vector<uint32_t> checksums);
  Task<Result<void>> fill_run(ChunkPtr chunk, uint32_t first_block, Buffer data, std::vector<uint32_t> checksums);
  void fill_rest(const ChunkPtr& chunk, uint32_t length_bytes);
  Task<Result<ReplicaStatus>> finish_now(ChunkId id, uint64_t version, uint32_t length_bytes, Installed as);

  ChunkTable& chunks_;
  LogRuns& runs_;
  SpaceGuard& space_;
  StoreFlusher& flusher_;
  StoreCommitter& committer_;
  StoreRemover& remover_;
  StoreNumbers& numbers_;
  StoreHealth& health_;
  TaskGroup& tasks_;
};

}  // namespace cairn
