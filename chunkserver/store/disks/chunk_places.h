// ChunkPlaces maps each chunk of a server to its data directory (its place, a number). It also knows which chunks do
// not exist, up to the highest id that was listed. All chunks are listed soon after the start.
//
// An entry takes 12 bytes, so that ten million chunks fit into memory. The entries are in sorted blocks of at most
// kBlockEntries, so a change moves only a few kilobytes.
//
// Event-loop thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "common/base/ids.h"

namespace cairn {

class ChunkPlaces {
 public:
  static constexpr ChunkId kAllChunks{UINT64_MAX};
  static constexpr size_t kForgottenMax = 100'000;

  std::optional<uint32_t> find(ChunkId chunk) const;
  // True if it is certain that no directory has the chunk.
  bool absent(ChunkId chunk) const { return chunk <= listed_up_to_ && !forgotten_.contains(chunk) && !find(chunk); }
  void put(ChunkId chunk, uint32_t place);
  // The chunk does not exist any more.
  void erase(ChunkId chunk);
  // Makes the chunk's place unknown. With more than kForgottenMax such chunks, absent() needs a new listing.
  void forget(ChunkId chunk);
  // All chunks with ids above `after`, up to `up_to`, were passed to put().
  void listed(ChunkId after, ChunkId up_to);
  // Whether the places of all chunks are known.
  bool complete() const { return listed_up_to_ == kAllChunks && forgotten_.empty(); }
  size_t size() const { return size_; }

  // Returns the first chunks in `place` with an id above `after`, in ascending order, at most `limit`.
  std::vector<ChunkId> in_place(uint32_t place, ChunkId after, size_t limit) const;

 private:
  static constexpr size_t kBlockEntries = 1024;

  struct Entry {
    uint32_t high;  // half of the chunk's id: with a uint64_t, an entry would take 16 bytes
    uint32_t low;
    uint32_t place;

    uint64_t id() const { return uint64_t{high} << 32 | low; }
  };
  using Block = std::vector<Entry>;  // never empty

  // The block that contains the id, or would contain it.
  size_t block_of(uint64_t id) const;
  static size_t position_in(const Block& block, uint64_t id);  // of the first entry with this id or a higher one
  void erase_entry(ChunkId chunk);

  std::vector<Block> blocks_;
  size_t size_ = 0;
  // All chunks up to this id have an entry, except for those in forgotten_.
  ChunkId listed_up_to_;
  std::set<ChunkId> forgotten_;
};

}  // namespace cairn
