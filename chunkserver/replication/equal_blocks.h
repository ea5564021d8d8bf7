// EqualBlocks finds the blocks that this server's replica of a chunk has in common with another server's, by comparing
// their bytes. A copy that keeps these blocks needs space only for the others, so that a recovery works on a full disk
// (docs/internals/protocol.md, "Versions" 7).
//
// Event-loop thread only. The store must outlive it.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "common/base/bytes.h"

namespace cairn {

class EqualBlocks {
 public:
  // No value unless the store has an unsealed replica of this version, and one of its disks is nearly full.
  static Task<std::optional<EqualBlocks>> begin(ChunkStore& store, ChunkId chunk, uint64_t version);

  // Compares whole blocks of the other replica, at a multiple of 4096. Offsets must increase from call to call. Blocks
  // that cannot be read here count as different.
  Task<void> compare(uint32_t offset, Buffer theirs);
  // The argument for ChunkStore::share().
  SharedBlocks found() const;

 private:
  EqualBlocks(ChunkStore& store, ChunkMap own) : store_(&store), own_(std::move(own)) {}
  // Whether the block is not a hole. Offsets must increase from call to call.
  bool has_data(uint32_t offset);

  ChunkStore* store_;
  ChunkMap own_;
  size_t own_range_ = 0;
  std::vector<ChunkMapReply::Range> equal_;
  ByteWriter checksums_;  // of the equal blocks
};

}  // namespace cairn
