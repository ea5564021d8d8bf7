// Keeps a chunk readable whose version bump cannot finish (docs/internals/protocol.md, "Versions" 17).
#pragma once

#include "master/chunks/chunk_room.h"

namespace cairn {

// If too few replicas are up for the chunk's pending bump, gives the location the version that they have now.
Task<ChunkLocation> locate_in_stuck_bump(ChunkRoom* room, ChunkRecord chunk, SessionId reader, ChunkLocation location);

}  // namespace cairn
