// Lets a new copy share blocks with its relatives in the target store, for copies between servers and directories
// (docs/decisions/019-copies-keep-sharing.md). Errors are ignored: the caller copies the blocks that are not shared.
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
