// Tells chunks that are lost from those whose servers are only down. Event-loop thread only.
#pragma once

#include <cstdint>

#include "fs/client/file_system.h"

namespace cairn::mirror {

// Whether the masters know of too few copies or parts of the chunk.
bool is_lost(const ChunkLocation& chunk);
// The same for any chunk with bytes in [offset, end) of the file.
Task<Result<bool>> has_lost_chunk(FileSystem& fs, InodeId file, uint64_t offset, uint64_t end);

}  // namespace cairn::mirror
