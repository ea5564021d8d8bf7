#include "chunkserver/replication/equal_blocks.h"

#include <algorithm>

#include "common/base/crc32c.h"

namespace cairn {

namespace {
// Enough for the 32 chunks that the leader recovers in parallel. With more space, whole copies are faster.
constexpr uint64_t kNearlyFullBytes = uint64_t{32} * kChunkSizeBytes;
}  // namespace

Task<std::optional<EqualBlocks>> EqualBlocks::begin(ChunkStore& store, ChunkId chunk, uint64_t version) {
  const auto is_nearly_full = [](ChunkStore* disk) { return disk->space().free_bytes < kNearlyFullBytes; };
  if (std::ranges::none_of(store.disks(), is_nearly_full)) co_return std::nullopt;
  Result<ChunkMap> own = co_await store.map(chunk, version);
  if (!own || own->status.state != ChunkState::kOpen) co_return std::nullopt;
  co_return EqualBlocks(store, std::move(*own));
}

bool EqualBlocks::has_data(uint32_t offset) {
  while (own_range_ < own_.data.size() && own_.data[own_range_].offset + own_.data[own_range_].length <= offset)
    ++own_range_;
  return own_range_ < own_.data.size() && own_.data[own_range_].offset <= offset;
}

Task<void> EqualBlocks::compare(uint32_t offset, Buffer theirs) {
  Result<ReadResult> read =
      co_await store_->read(own_.status.chunk, own_.status.version, offset, static_cast<uint32_t>(theirs.size()));
  if (!read) co_return;
  const Buffer ours = flatten(read->data);
  for (uint32_t at = 0; at + kBlockSizeBytes <= std::min(ours.size(), theirs.size()); at += kBlockSizeBytes) {
    const bool equal = ours.view().substr(at, kBlockSizeBytes) == theirs.view().substr(at, kBlockSizeBytes);
    if (!equal || !has_data(offset + at)) continue;
    if (equal_.empty() || equal_.back().offset + equal_.back().length != offset + at)
      equal_.push_back({offset + at, 0});
    equal_.back().length += kBlockSizeBytes;
    checksums_.u32(read->checksums[at / kBlockSizeBytes]);
  }
}

SharedBlocks EqualBlocks::found() const {
  return {.relative = own_.status.chunk,
          .version = own_.status.version,
          .sequence = own_.status.sequence,
          .ranges = equal_,
          .checksum = crc32c(std::string_view(checksums_.str()))};
}

}  // namespace cairn
