// Finds the live blocks of a segment of the value log from the store's records, and turns the others into holes.
//
// Blocking: for pools.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/log/segment_file.h"
#include "common/base/result.h"
#include "common/kv/kv_store.h"

namespace cairn {

// A group of extents with blocks in a segment.
struct SegmentUser {
  ChunkId chunk;  // 0: the record is damaged
  BodyId body;
  uint32_t group = 0;
};
// Sorted by body and group. Includes removed and unfinished copies.
Result<std::vector<SegmentUser>> users_of(KvIterator& view, uint32_t segment);

// For each block, whether an extent refers to it. Returns at least `blocks` entries.
Result<std::vector<bool>> live_blocks_of(KvIterator& view, uint32_t segment, uint32_t blocks);

// Cuts off the file after its last live block, and turns gaps of at least `gap_blocks_min` blocks into holes. Durable
// when it returns. Returns the number of blocks in shorter gaps.
Result<uint32_t> make_holes(SegmentFile& file, std::vector<bool> live, uint32_t gap_blocks_min);

// Writes the live blocks again at the same offsets, so that a disk that keeps extents (DiskSpace) frees the holes
// between them. No record changes, and shared blocks stay shared. A crash leaves the same bytes at any moment. Calls
// `free_old` after every `step_blocks` of the file, so that the new blocks never need more space than that.
Result<void> rewrite_live_blocks(SegmentFile& file, const std::vector<bool>& live, uint32_t step_blocks,
                                 const std::function<void()>& free_old);

}  // namespace cairn
