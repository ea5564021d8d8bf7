// StoreWriter accepts writes in the order of their numbers, into memory. Long runs are written to the value log
// immediately (LogRuns).
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/log_runs.h"
#include "chunkserver/store/parts/store_flusher.h"
#include "chunkserver/store/parts/store_health.h"
#include "chunkserver/store/parts/store_reader.h"
#include "chunkserver/store/space/space_guard.h"

namespace cairn {

class StoreWriter {
 public:
  StoreWriter(Clock& clock, ChunkTable& chunks, StoreReader& reader, ValueLog& log, LogRuns& runs, SpaceGuard& space,
              StoreFlusher& flusher, StoreHealth& health);

  // As in ChunkStore.
  Task<Result<WriteResult>> write(ChunkWrite write, TimePoint deadline);

 private:
  Task<Result<void>> create(ChunkId id, uint64_t version, OwnerHint owner);
  Task<Result<ChunkPtr>> find_for_write(ChunkId id, uint64_t version, uint64_t sequence, OwnerHint owner,
                                        TimePoint deadline);
  Task<Result<void>> wait_until_next(ChunkPtr chunk, uint64_t version, uint64_t sequence, TimePoint deadline);
  // These change the chunk's blocks. The caller has its BlocksLock.
  Task<Result<void>> take_data(ChunkPtr chunk, ChunkWrite write);
  Task<Result<void>> take_zeros(ChunkPtr chunk, uint32_t offset, uint32_t end);
  struct Split;
  Task<Result<Split>> split(ChunkPtr chunk, uint32_t offset, uint32_t end, const ChunkWrite* write);
  void put_edges(Chunk& chunk, const Split& parts);

  Clock& clock_;
  ChunkTable& chunks_;
  StoreReader& reader_;
  ValueLog& log_;
  LogRuns& runs_;
  SpaceGuard& space_;
  StoreFlusher& flusher_;
  StoreHealth& health_;
};

}  // namespace cairn
