// Tells chunks that are lost from those whose servers are only down. Event-loop thread only.
#pragma once

#include <cstdint>

#include "fs/mirror/site.h"

namespace cairn::mirror {

// Whether the masters know of too few copies or parts of the chunk.
bool is_lost(const ChunkLocation& chunk);
// The same for any chunk with bytes in [offset, end) of the file.
Task<Result<bool>> has_lost_chunk(FileSystem& fs, InodeId file, uint64_t offset, uint64_t end);
// Also counts copies and parts with a wrong checksum as lost, which a layout does not show. It asks the masters
// about each chunk, so call it only after a failure.
Task<Result<bool>> has_ruined_chunk(Site& site, InodeId file, uint64_t offset, uint64_t end);

}  // namespace cairn::mirror
