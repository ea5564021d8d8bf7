// StoreReader reads chunks. Data in memory is returned immediately. Up to 128 KiB of the value log are read on the
// event loop if they are in the page cache. All other reads run on a pool, including those of uncached inline blocks.
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "chunkserver/store/hard_disks/stripe_fetcher.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/chunk_table.h"
#include "chunkserver/store/parts/store_health.h"

namespace cairn {

class StoreReader {
 public:
  StoreReader(ChunkTable& chunks, ValueLog& log, KvReader& reader, StripeFetcher& fetcher, StoreHealth& health)
      : chunks_(chunks), log_(log), reader_(reader), fetcher_(fetcher), health_(health) {}

  // As in ChunkStore.
  Task<Result<ReadResult>> read(ChunkId id, uint64_t version, uint32_t offset, uint32_t length);
  Task<Result<ChunkMap>> map(ChunkId id, uint64_t version);
  Task<Result<void>> verify(ChunkId id, uint64_t version, uint32_t offset, uint32_t length,
                            VerifiedBlocks* verified = nullptr);
  // One block. Verifies it (kCorrupt), unless it is in the overlay or cached. Without a piece, it consists of zeros.
  Task<Result<BlockBytes>> load_block(ChunkPtr chunk, uint32_t block);

 private:
  using Where = ExtentMap::View::Where;
  struct Part;
  struct Plan;
  // Reports the chunk as bad, and returns `damage`.
  Error report(const Chunk& chunk, Error damage);
  // The groups must be loaded. `past_cache`: read from the disk, not from caches. Blocks in `skipped` become holes.
  Result<Plan> plan_read(const ChunkPtr& chunk, uint32_t first_block, uint32_t blocks, bool past_cache = false,
                         VerifiedBlocks* skipped = nullptr);
  Task<Result<void>> load_extents(ChunkPtr chunk, uint32_t first_block, uint32_t blocks);
  Task<Result<Plan>> read_blocks(ChunkPtr chunk, uint32_t first_block, uint32_t blocks);
  static Result<Plan> run_read(const KvLookup& kv, BodyId body, Plan plan, bool past_cache);
  static bool read_without_waiting(Plan& plan);
  static Payload payload_of(const Plan& plan);
  void remember_inline(Chunk& chunk, const Plan& plan);

  ChunkTable& chunks_;
  ValueLog& log_;
  KvReader& reader_;
  StripeFetcher& fetcher_;
  StoreHealth& health_;
};

}  // namespace cairn
