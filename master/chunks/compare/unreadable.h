// Marks the replicas that a chunkserver cannot read. Those on a failed disk are missing, so they count again when the
// disk returns. The others are damaged.
//
// Event-loop thread only. The ChunkRoom must outlive the task.
#pragma once

#include <vector>

#include "master/chunks/chunk_room.h"

namespace cairn {

// If this fails, the comparison after the loss of a disk finds the replicas again, or else the next reader or scrub.
Task<void> mark_unreadable(ChunkRoom* room, ServerId server, std::vector<ChunkId> chunks);

}  // namespace cairn
