#include "fs/client/cache/block_record.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <span>

#include "common/base/check.h"
#include "common/base/crc32c.h"

namespace cairn {

namespace {

constexpr size_t kPagesInBlock = kCacheBlockBytes / kBlockSizeBytes;

struct RecordHead {
  BlockKey key;
  uint32_t length = 0;
  std::array<uint8_t, kPagesInBlock / 8> stored{};  // one bit per page; the other pages are zeros
  std::array<uint32_t, kPagesInBlock> checksums{};  // only those for `length` are stored

  size_t bytes() const { return offsetof(RecordHead, checksums) + pages_in(length) * sizeof(uint32_t); }
  bool has(size_t page) const { return (stored.at(page / 8) >> (page % 8) & 1) != 0; }
  static size_t pages_in(uint64_t bytes) { return (bytes + kBlockSizeBytes - 1) / kBlockSizeBytes; }
};

// Neighboring pages that are stored.
struct PageRun {
  size_t offset = 0;  // in the block
  size_t size = 0;
  size_t stored_at = 0;  // in the record
};

// The runs within the pages [first, end).
std::vector<PageRun> runs_of(const RecordHead& head, size_t first, size_t end) {
  std::vector<PageRun> runs;
  size_t at = head.bytes();
  for (size_t page = 0; page < end; ++page) {
    if (!head.has(page)) continue;
    const size_t offset = page * kBlockSizeBytes;
    const size_t size = std::min<size_t>(kBlockSizeBytes, head.length - offset);
    if (page == first || (page > first && !head.has(page - 1))) runs.push_back({.offset = offset, .stored_at = at});
    if (page >= first) runs.back().size += size;
    at += size;
  }
  return runs;
}

bool is_zero_page(std::span<const std::byte> page) {
  static constexpr std::array<std::byte, kBlockSizeBytes> kZeros{};
  return std::memcmp(page.data(), kZeros.data(), page.size()) == 0;
}

// The checksums of `data`, which begins with the page `first` of the block.
std::vector<uint32_t> checksums_of(const RecordHead& head, size_t first, std::span<const std::byte> data) {
  const uint32_t of_head = crc32c(std::as_bytes(std::span(&head, 1)).first(offsetof(RecordHead, checksums)));
  std::vector<uint32_t> checksums = block_checksums(data);
  for (uint32_t& checksum : checksums)
    checksum += of_head + static_cast<uint32_t>(first++);
  return checksums;
}

}  // namespace

Result<uint64_t> write_record(File& file, uint64_t at, const BlockKey& key, const Buffer& data) {
  CHECK(data.size() <= kCacheBlockBytes);
  RecordHead head{.key = key, .length = static_cast<uint32_t>(data.size())};
  const size_t pages = RecordHead::pages_in(data.size());
  for (size_t page = 0; page < pages; ++page) {
    const std::span<const std::byte> rest = data.span().subspan(page * kBlockSizeBytes);
    if (!is_zero_page(rest.first(std::min<size_t>(rest.size(), kBlockSizeBytes))))
      head.stored.at(page / 8) |= static_cast<uint8_t>(1U << (page % 8));
  }
  std::ranges::copy(checksums_of(head, 0, data.span()), head.checksums.begin());
  std::vector<std::span<const std::byte>> pieces{std::as_bytes(std::span(&head, 1)).first(head.bytes())};
  uint64_t bytes = head.bytes();
  for (const PageRun& run : runs_of(head, 0, pages)) {
    pieces.push_back(data.span().subspan(run.offset, run.size));
    bytes += run.size;
  }
  if (Result<void> written = file.write_gather(at, pieces); !written) return written.error();
  return bytes;
}

Result<Buffer> read_record(File& file, uint64_t at, const BlockKey& key, uint32_t offset, uint32_t size) {
  RecordHead head;
  Result<size_t> got = file.read(at, std::as_writable_bytes(std::span(&head, 1)));
  if (!got) return got.error();
  if (head.key != key || uint64_t{offset} + size > head.length) return ErrorCode::kNotFound;
  const Error damaged(ErrorCode::kCorrupt, "a cached block is damaged");
  if (head.length > kCacheBlockBytes) return damaged;

  const size_t first = offset / kBlockSizeBytes;
  const size_t end = RecordHead::pages_in(offset + size);
  const size_t begin = first * kBlockSizeBytes;
  const size_t bytes = std::min<size_t>(end * kBlockSizeBytes, head.length) - begin;
  const std::vector<PageRun> runs = runs_of(head, first, end);
  Buffer data = Buffer::allocate(bytes);
  if (runs.empty() || runs.front().size != bytes) std::ranges::fill(data.mutable_span(), std::byte{0});
  for (const PageRun& run : runs) {
    got = file.read(at + run.stored_at, data.mutable_span().subspan(run.offset - begin, run.size));
    if (!got) return got.error();
    if (*got != run.size) return damaged;
  }
  const std::vector<uint32_t> found = checksums_of(head, first, data.span());
  if (!std::ranges::equal(found, std::span(head.checksums).subspan(first, found.size()))) return damaged;
  return data.slice(offset - begin, size);
}

}  // namespace cairn
