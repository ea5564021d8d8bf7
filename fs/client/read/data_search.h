// Finds where data, or a hole, begins in a file (SEEK_DATA, SEEK_HOLE), as stored on its replicas.
#pragma once

#include <cstdint>

#include "fs/client/read/chunk_finder.h"

namespace cairn {

// The ranges with data in the chunk at `index`; none if the file has no chunk there.
Task<Result<DataRanges>> map_chunk(ReaderShared& shared, ChunkFinder& chunks, uint64_t index);
// Searches [offset, end) for data (or, if `data` is false, for a hole), and returns `end` if there is none. `shared`
// and `chunks` must outlive the call.
Task<Result<uint64_t>> search_data(ReaderShared& shared, ChunkFinder& chunks, uint64_t offset, uint64_t end, bool data);

}  // namespace cairn
