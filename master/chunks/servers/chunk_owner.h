// Whether the file that a chunk's record names is the one to show to people.
#pragma once

#include "master/namespace/machine.h"

namespace cairn {

// True if that file has been removed or changed, so that only snapshots or clones have the chunk. Their inodes are not
// known. Blocks.
inline bool has_left_its_owner(const Machine& machine, const ChunkEntry& entry) {
  if (!entry.chunk.shared) return false;
  const Result<std::vector<FileChunk>> now =
      machine.layout(entry.chunk.owner, entry.chunk.index, 1, ReadMode::kMayBlock);
  return now ? now->empty() || now->front().id != entry.id : now.failed_with(ErrorCode::kStale);
}

}  // namespace cairn
