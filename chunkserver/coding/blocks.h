// Blocks: whole blocks of a chunk or part, with their checksums. Bytes past its end are zeros, as the codes need them.
// Plain values.
#pragma once

#include <vector>

#include "chunkserver/store/chunk_store.h"

namespace cairn {

using Ranges = std::vector<ChunkMap::Range>;

struct Blocks {
  Buffer bytes;
  std::vector<uint32_t> checksums;  // of the whole blocks
};

// `bytes`, rounded up to whole blocks.
constexpr uint32_t padded(uint32_t bytes) {
  return static_cast<uint32_t>((bytes + kBlockSizeBytes - 1) / kBlockSizeBytes * kBlockSizeBytes);
}

// Adds zeros up to `size_bytes`, a number of whole blocks. `checksums`: as in ReadResult.
Blocks pad_blocks(Buffer bytes, std::vector<uint32_t> checksums, uint32_t size_bytes);
Blocks join_blocks(const std::vector<Blocks>& pieces);
// The blocks at `offset`, without the zeros from `end` on.
ReadResult trim_blocks(Blocks blocks, uint32_t offset, uint32_t end);

// One bit per block. The ranges are those of a ChunkMap, so the last one is cut off at `end`.
using BlockBits = std::vector<bool>;
Ranges ranges_of_bits(const BlockBits& bits, uint32_t end);
// Sets the bits of ranges that lie `shift_bytes` further on. Ignores blocks past the last bit.
void set_bits(BlockBits& bits, const Ranges& ranges, uint32_t shift_bytes);

}  // namespace cairn
