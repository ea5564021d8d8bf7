#include "fs/client/cache/block_record.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>

#include "common/base/check.h"
#include "common/base/crc32c.h"

namespace cairn {

namespace {

struct RecordHead {
  BlockKey key;
  uint32_t length = 0;
  std::array<uint32_t, kCacheBlockBytes / kBlockSizeBytes> checksums{};  // only those for `length` are stored

  size_t bytes() const { return offsetof(RecordHead, checksums) + pages_in(length) * sizeof(uint32_t); }
  static size_t pages_in(uint64_t bytes) { return (bytes + kBlockSizeBytes - 1) / kBlockSizeBytes; }
};

// The checksums of `data`, which begins with the page `first` of the block.
std::vector<uint32_t> checksums_of(const RecordHead& head, size_t first, std::span<const std::byte> data) {
  const uint32_t of_head = crc32c(std::as_bytes(std::span(&head, 1)).first(offsetof(RecordHead, checksums)));
  std::vector<uint32_t> checksums = block_checksums(data);
  for (uint32_t& checksum : checksums)
    checksum += of_head + static_cast<uint32_t>(first++);
  return checksums;
}

}  // namespace

std::string record_head(const BlockKey& key, const Buffer& data) {
  CHECK(data.size() <= kCacheBlockBytes);
  RecordHead head{.key = key, .length = static_cast<uint32_t>(data.size())};
  std::ranges::copy(checksums_of(head, 0, data.span()), head.checksums.begin());
  return {reinterpret_cast<const char*>(&head), head.bytes()};
}

Result<Buffer> read_record(File& file, uint64_t at, const BlockKey& key, uint32_t offset, uint32_t size) {
  RecordHead head;
  Result<size_t> got = file.read(at, std::as_writable_bytes(std::span(&head, 1)));
  if (!got) return got.error();
  if (head.key != key || uint64_t{offset} + size > head.length) return ErrorCode::kNotFound;
  const Error damaged(ErrorCode::kCorrupt, "a cached block is damaged");
  if (head.length > kCacheBlockBytes) return damaged;

  const size_t first = offset / kBlockSizeBytes;
  const uint64_t begin = first * kBlockSizeBytes;
  const uint64_t end = std::min<uint64_t>(RecordHead::pages_in(offset + size) * kBlockSizeBytes, head.length);
  Buffer data = Buffer::allocate(end - begin);
  got = file.read(at + head.bytes() + begin, data.mutable_span());
  if (!got) return got.error();
  if (*got != data.size()) return damaged;
  const std::vector<uint32_t> found = checksums_of(head, first, data.span());
  if (!std::ranges::equal(found, std::span(head.checksums).subspan(first, found.size()))) return damaged;
  return data.slice(offset - begin, size);
}

}  // namespace cairn
