// BatchWriter collects the contents of one atomic, synced batch of the store, from the plans of several commits.
//
// Event-loop thread only, except for fill(): it runs on a pool, because copying the inline blocks would delay the loop.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/extent_map.h"
#include "chunkserver/store/key_layout.h"
#include "common/kv/kv_store.h"

namespace cairn {

class BatchWriter {
 public:
  void put(std::string_view key, std::string_view value) {
    batch_.put(key, value);
    bytes_ += key.size() + value.size();
  }
  void erase(std::string_view key) {
    batch_.erase(key);
    bytes_ += key.size();
  }
  // Adds extents, inline blocks, and the list of segments that they use.
  void add(ChunkId chunk, BodyId body, const ExtentMap::Plan& plan);
  // Ranges to free when the batch is durable.
  void add_freed(const std::vector<LogRange>& ranges) { freed_.insert(freed_.end(), ranges.begin(), ranges.end()); }

  size_t bytes() const { return bytes_; }
  // Returns the complete batch. Call it on one thread at a time, and add nothing afterwards.
  const WriteBatch& fill();
  std::vector<LogRange> take_freed() { return std::exchange(freed_, {}); }

 private:
  WriteBatch batch_;
  std::vector<std::pair<std::string, BlockBytes>> inline_;
  std::vector<LogRange> freed_;
  size_t bytes_ = 0;
};

// Whether the blocks are less than half full on average. The value log stores whole blocks, but the key-value store
// only the bytes of a tiny file.
bool is_mostly_empty(const std::vector<BlockBytes>& blocks);
// `bytes` without trailing zeros.
std::string_view without_zeros(std::span<const std::byte> bytes);

}  // namespace cairn
