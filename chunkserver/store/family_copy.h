// The target's part of a copy that keeps sharing, for copies between servers and between directories
// (docs/decisions/019-copies-keep-sharing.md). These functions do not fail: without them, the chunk is copied whole.
//
// Event-loop thread only. The store must outlive the tasks.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/store/chunk_store.h"

namespace cairn {

// The first kComparedMax of `relatives` of which the store has a complete replica.
Task<std::vector<ChunkId>> present_relatives(ChunkStore& store, std::vector<ChunkId> relatives);

// Shares blocks with a copy that is being filled. Returns the parts of `data` (ChunkMap::data) that it still lacks.
Task<std::vector<ChunkMapReply::Range>> share_blocks(ChunkStore& store, ChunkId chunk, uint64_t version,
                                                     std::vector<SharedBlocks> shared,
                                                     std::vector<ChunkMapReply::Range> data);

}  // namespace cairn
