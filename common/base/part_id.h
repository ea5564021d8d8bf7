// A chunkserver stores each part of a coded chunk like a sealed chunk, under an id of its own: the highest bit, 59 bits
// for the chunk, and 4 for the number of the part. So parts sort after all chunks, and in the order of their chunks.
#pragma once

#include <cstdint>

#include "common/base/ids.h"

namespace cairn {

inline constexpr ChunkId kFirstPartId{uint64_t{1} << 63};
inline constexpr int kPartNumberBits = 4;
inline constexpr uint8_t kPartNumberMax = (1 << kPartNumberBits) - 1;
inline constexpr ChunkId kLastCodableChunk{(kFirstPartId.value >> kPartNumberBits) - 1};

constexpr bool is_part(ChunkId id) {
  return id >= kFirstPartId;
}

constexpr ChunkId part_id(ChunkId chunk, uint8_t number) {
  return ChunkId{kFirstPartId.value | chunk.value << kPartNumberBits | number};
}

constexpr uint8_t part_number(ChunkId part) {
  return part.value & kPartNumberMax;
}

// The chunk of a part. Any other id stays as it is.
constexpr ChunkId whole_of(ChunkId id) {
  return is_part(id) ? ChunkId{(id.value - kFirstPartId.value) >> kPartNumberBits} : id;
}

}  // namespace cairn
