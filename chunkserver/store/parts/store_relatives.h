// StoreRelatives lets a copy keep the sharing of its source (docs/decisions/019-copies-keep-sharing.md). On the source,
// it finds the chunks that share blocks with a chunk, and these blocks. On the target, it shares the same blocks with
// the local replicas of those chunks.
//
// Blocks are equal if they have the same place in the value log. Checksums are only an additional guard. Data is
// read only if the copy replaces a local replica: that may be damaged, so the relative's blocks are verified first.
//
// Event-loop thread only.
#pragma once

#include <bitset>
#include <cstdint>
#include <vector>

#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/segment_records.h"
#include "chunkserver/store/parts/store_committer.h"
#include "chunkserver/store/parts/store_reader.h"
#include "chunkserver/store/space/space_guard.h"
#include "common/runtime/task_group.h"

namespace cairn {

class StoreRelatives {
 public:
  StoreRelatives(ChunkTable& chunks, ValueLog& log, KvReader& kv_reader, SegmentRecords& segments, StoreReader& reader,
                 StoreCommitter& committer, SpaceGuard& space, TaskGroup& tasks);

  using Ranges = std::vector<ChunkMapReply::Range>;
  using BlockSet = std::bitset<kBlocksPerChunk>;

  // These are relatives(), shared_bytes(), shared_blocks() and share() of ChunkStore.
  Task<Result<std::vector<ChunkId>>> find(ChunkId id, uint64_t version);
  Task<Result<uint32_t>> shared_bytes(ChunkId id, uint64_t version);
  Task<Result<std::vector<SharedBlocks>>> compare(ChunkId id, uint64_t version, std::vector<ChunkId> relatives);
  Task<Result<Ranges>> share(ChunkId id, uint64_t version, SharedBlocks blocks);

 private:
  // The chunk's blocks that another chunk has, too. Loads all its groups.
  Task<Result<BlockSet>> shared_with_any(ChunkPtr chunk);
  // Those of `blocks` in groups that the relative can read without errors.
  Task<BlockSet> intact(ChunkPtr relative, BlockSet blocks);
  Task<Result<Ranges>> share_now(ChunkId id, uint64_t version, SharedBlocks blocks);

  ChunkTable& chunks_;
  ValueLog& log_;
  KvReader& kv_reader_;
  SegmentRecords& segments_;
  StoreReader& reader_;
  StoreCommitter& committer_;
  SpaceGuard& space_;
  TaskGroup& tasks_;
};

}  // namespace cairn
