#include "chunkserver/store/disks/chunk_places.h"

#include <algorithm>

namespace cairn {

size_t ChunkPlaces::block_of(uint64_t id) const {
  auto after = std::ranges::upper_bound(blocks_, id, {}, [](const Block& block) { return block.front().id(); });
  return after == blocks_.begin() ? 0 : static_cast<size_t>(after - blocks_.begin()) - 1;
}

size_t ChunkPlaces::position_in(const Block& block, uint64_t id) {
  return static_cast<size_t>(std::ranges::lower_bound(block, id, {}, &Entry::id) - block.begin());
}

std::optional<uint32_t> ChunkPlaces::find(ChunkId chunk) const {
  if (blocks_.empty()) return std::nullopt;
  const Block& block = blocks_[block_of(chunk.value)];
  size_t at = position_in(block, chunk.value);
  if (at == block.size() || block[at].id() != chunk.value) return std::nullopt;
  return block[at].place;
}

void ChunkPlaces::put(ChunkId chunk, uint32_t place) {
  forgotten_.erase(chunk);
  const Entry entry{static_cast<uint32_t>(chunk.value >> 32), static_cast<uint32_t>(chunk.value), place};
  if (blocks_.empty()) {
    blocks_.push_back({entry});
    size_ = 1;
    return;
  }
  size_t number = block_of(chunk.value);
  size_t at = position_in(blocks_[number], chunk.value);
  if (at < blocks_[number].size() && blocks_[number][at].id() == chunk.value) {
    blocks_[number][at].place = place;
    return;
  }
  ++size_;
  if (blocks_[number].size() == kBlockEntries) {
    // Ids mostly ascend: if the new entry comes after the last block, that block stays full. Other blocks are split in
    // half.
    const bool at_the_end = number + 1 == blocks_.size() && at == kBlockEntries;
    const size_t kept = at_the_end ? kBlockEntries : kBlockEntries / 2;
    Block upper(blocks_[number].begin() + static_cast<ptrdiff_t>(kept), blocks_[number].end());
    blocks_[number].resize(kept);
    blocks_.insert(blocks_.begin() + static_cast<ptrdiff_t>(number) + 1, std::move(upper));
    if (at >= kept) {
      ++number;
      at -= kept;
    }
  }
  Block& block = blocks_[number];
  block.insert(block.begin() + static_cast<ptrdiff_t>(at), entry);
}

void ChunkPlaces::erase(ChunkId chunk) {
  erase_entry(chunk);
  forgotten_.erase(chunk);
}

void ChunkPlaces::forget(ChunkId chunk) {
  erase_entry(chunk);
  forgotten_.insert(chunk);  // also above listed_up_to_: a listing may have read ahead
  if (forgotten_.size() <= kForgottenMax) return;
  forgotten_.clear();
  listed_up_to_ = ChunkId();
}

void ChunkPlaces::listed(ChunkId after, ChunkId up_to) {
  if (after <= listed_up_to_) listed_up_to_ = std::max(listed_up_to_, up_to);
}

void ChunkPlaces::erase_entry(ChunkId chunk) {
  if (blocks_.empty()) return;
  size_t number = block_of(chunk.value);
  Block& block = blocks_[number];
  size_t at = position_in(block, chunk.value);
  if (at == block.size() || block[at].id() != chunk.value) return;
  block.erase(block.begin() + static_cast<ptrdiff_t>(at));
  --size_;
  if (block.empty()) blocks_.erase(blocks_.begin() + static_cast<ptrdiff_t>(number));
}

std::vector<ChunkId> ChunkPlaces::in_place(uint32_t place, ChunkId after, size_t limit) const {
  std::vector<ChunkId> found;
  if (blocks_.empty()) return found;
  for (size_t number = block_of(after.value); number < blocks_.size(); ++number) {
    for (const Entry& entry : blocks_[number]) {
      if (entry.place != place || entry.id() <= after.value) continue;
      found.emplace_back(entry.id());
      if (found.size() == limit) return found;
    }
  }
  return found;
}

}  // namespace cairn
