#include "fs/client/cache/block_index.h"

#include <algorithm>
#include <span>
#include <tuple>

namespace cairn {

namespace {

// FNV-1a, which is the same in every release.
uint64_t tag_of(const BlockKey& key, uint32_t at) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const std::span<const std::byte> bytes : {std::as_bytes(std::span(&at, 1)), std::as_bytes(std::span(&key, 1))}) {
    for (const std::byte byte : bytes)
      hash = (hash ^ static_cast<uint64_t>(byte)) * 0x100000001b3;
  }
  return hash;
}

}  // namespace

uint64_t BlockIndex::bytes_for(uint64_t cache_bytes) {
  const uint64_t entries = cache_bytes / kCacheRecordBytesMin * 2;
  return (entries / std::tuple_size_v<Bucket> + 1) * sizeof(Bucket);
}

Result<BlockIndex::Bucket> BlockIndex::bucket_of(uint64_t tag) const {
  Bucket bucket;
  const Result<size_t> read = file_->read(offset_of(tag), std::as_writable_bytes(std::span(bucket)));
  if (!read) return read.error();
  return bucket;
}

Result<std::optional<BlockIndex::Entry>> BlockIndex::find(const BlockKey& key, uint32_t at) const {
  const uint64_t tag = tag_of(key, at);
  const Result<Bucket> bucket = bucket_of(tag);
  if (!bucket) return bucket.error();
  const auto* found = std::ranges::find(*bucket, tag, &Entry::tag);
  return found == bucket->end() ? std::nullopt : std::optional(*found);
}

Result<void> BlockIndex::put(const BlockKey& key, uint32_t at, Entry entry,
                             const std::function<bool(uint32_t)>& exists) {
  entry.tag = tag_of(key, at);
  const Result<Bucket> bucket = bucket_of(entry.tag);
  if (!bucket) return bucket.error();
  auto use = [&](const Entry& one) {
    return std::tuple(one.tag != entry.tag, exists(one.segment) ? one.segment : 0, one.missed_ns);
  };
  const auto* least = std::ranges::min_element(*bucket, {}, use);
  if (entry.segment == 0 && least->tag != entry.tag && exists(least->segment)) return {};
  const auto place = static_cast<uint64_t>(least - bucket->begin()) * sizeof(Entry);
  return file_->write(offset_of(entry.tag) + place, std::as_bytes(std::span(&entry, 1)));
}

}  // namespace cairn
