// Requests about chunks that share blocks on a chunkserver's disk, so that copies can share them too
// (docs/decisions/019-copies-keep-sharing.md). chunk.capnp describes each field.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "common/base/units.h"
#include "common/proto/chunk_types.h"

namespace cairn {

inline constexpr size_t kRelativesMax = 256;  // the leader may read the record of each, for every copy
inline constexpr size_t kComparedMax = 8;     // the source loads the extents of each, for every copy
// Chunks up to this size are copied whole: they are rarely in the value log, and asking would slow their repair.
inline constexpr uint32_t kCopiedWholeBytes = 64 * kKiB;

// The relatives of a chunk are the chunks that share blocks with it on one disk.
struct ChunkRelativesRequest {
  std::string capability;
  ChunkId chunk;
  uint64_t version = 0;
};
struct ChunkRelativesReply {
  std::vector<ChunkId> relatives;
};

// Blocks that a chunk shares with one relative. They have the same offsets in both.
struct SharedBlocks {
  ChunkId relative;
  uint64_t version = 0;  // of the relative; with `sequence`, it identifies the content of any replica
  uint64_t sequence = 0;
  std::vector<ChunkMapReply::Range> ranges;  // whole blocks, ascending
  uint32_t checksum = 0;                     // of the blocks' checksums
};
struct SharedBlocksRequest {
  std::string capability;
  ChunkId chunk;
  uint64_t version = 0;
  std::vector<ChunkId> relatives;
};
struct SharedBlocksReply {
  std::vector<SharedBlocks> shared;
};

}  // namespace cairn
