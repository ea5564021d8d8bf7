// BlockKey names the content of one block of a file. Whatever changes the content also changes the key, so the cache
// needs no invalidation (docs/decisions/030-disk-cache.md). Stored as it is: see docs/internals/formats.md.
#pragma once

#include <compare>
#include <cstdint>

#include "common/base/units.h"

namespace cairn {

inline constexpr uint32_t kCacheBlockBytes = kMiB;

struct BlockKey {
  uint64_t cluster = 0;
  uint64_t lineage = 0;  // random; changes whenever the chunk is sealed, and with a recovery of the metadata
  uint64_t inode = 0;
  int64_t created = 0;       // differs if a repair has made the inode again
  uint64_t data_change = 0;  // changes with each commit
  uint64_t chunk = 0;
  uint64_t version = 0;  // changes when the chunk of a dead writer is recovered
  uint32_t limit = 0;
  uint32_t block = 0;  // in the chunk

  auto operator<=>(const BlockKey&) const = default;
};
static_assert(sizeof(BlockKey) == 64);

// A read that the cache could not answer.
struct CacheMiss {
  BlockKey key;
  uint32_t offset = 0;  // in the block
};

}  // namespace cairn
