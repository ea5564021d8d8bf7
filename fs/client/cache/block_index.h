// BlockIndex: a hash table in a file, which tells where a block is stored. It needs no memory and no time to open.
// Its entries are only hints, because each record has its key and checksums. So it is never synced, and an entry that
// is lost or damaged costs one miss.
//
// Blocking; thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "common/runtime/disk.h"
#include "fs/client/cache/block_key.h"

namespace cairn {

class BlockIndex {
 public:
  struct Entry {
    uint64_t tag = 0;       // a hash of the key and the offset of the miss
    uint32_t segment = 0;   // 0: the entry records a miss
    uint32_t offset = 0;    // in the segment
    int64_t missed_ns = 0;  // of a miss
  };

  // The size of the file for a cache of this size: two entries per record of the smallest size.
  static uint64_t bytes_for(uint64_t cache_bytes);
  BlockIndex(std::unique_ptr<File> file, uint64_t bytes) : file_(std::move(file)), buckets_(bytes / sizeof(Bucket)) {}

  // `at` is the offset of a miss in its block, and 0 for a stored block.
  Result<std::optional<Entry>> find(const BlockKey& key, uint32_t at) const;
  // Replaces the same entry, or else the least useful one. A miss never replaces another block in a segment that
  // `exists`.
  Result<void> put(const BlockKey& key, uint32_t at, Entry entry, const std::function<bool(uint32_t)>& exists);

 private:
  using Bucket = std::array<Entry, 16>;

  uint64_t offset_of(uint64_t tag) const { return (tag >> 20) % buckets_ * sizeof(Bucket); }
  Result<Bucket> bucket_of(uint64_t tag) const;

  std::unique_ptr<File> file_;
  const uint64_t buckets_;
};

inline constexpr uint32_t kCacheRecordBytesMin = 4 * kKiB;

}  // namespace cairn
