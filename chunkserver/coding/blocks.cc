#include "chunkserver/coding/blocks.h"

#include <algorithm>

#include "chunkserver/store/block_checksum.h"

namespace cairn {

Blocks pad_blocks(Buffer bytes, std::vector<uint32_t> checksums, uint32_t size_bytes) {
  const auto have = static_cast<uint32_t>(bytes.size());
  if (have == size_bytes) return {std::move(bytes), std::move(checksums)};
  if (padded(have) != have) checksums.back() = checksum_with_zeros(checksums.back(), padded(have) - have);
  checksums.resize(size_bytes / kBlockSizeBytes, zero_block_checksum());
  Buffer whole = Buffer::zeros(size_bytes);
  std::ranges::copy(bytes.span(), whole.mutable_span().begin());
  return {std::move(whole), std::move(checksums)};
}

Blocks join_blocks(const std::vector<Blocks>& pieces) {
  Payload bytes;
  std::vector<uint32_t> checksums;
  for (const Blocks& piece : pieces) {
    bytes.push_back(piece.bytes);
    checksums.insert(checksums.end(), piece.checksums.begin(), piece.checksums.end());
  }
  return {flatten(bytes), std::move(checksums)};
}

ReadResult trim_blocks(Blocks blocks, uint32_t offset, uint32_t end) {
  const uint32_t length = std::min(static_cast<uint32_t>(blocks.bytes.size()), end - std::min(end, offset));
  if (length == 0) return {.offset = offset};
  std::vector<uint32_t>& checksums = blocks.checksums;
  checksums.resize(padded(length) / kBlockSizeBytes);
  if (padded(length) != length) checksums.back() = checksum_without_zeros(checksums.back(), padded(length) - length);
  return {offset, length, {blocks.bytes.slice(0, length)}, std::move(checksums)};
}

Ranges ranges_of_bits(const BlockBits& bits, uint32_t end) {
  Ranges ranges;
  for (uint32_t block = 0; block < bits.size(); ++block) {
    const auto offset = static_cast<uint32_t>(block * kBlockSizeBytes);
    if (!bits[block] || offset >= end) continue;
    if (block == 0 || !bits[block - 1]) ranges.push_back({.offset = offset});
    ranges.back().length += std::min<uint32_t>(kBlockSizeBytes, end - offset);
  }
  return ranges;
}

void set_bits(BlockBits& bits, const Ranges& ranges, uint32_t shift_bytes) {
  for (const ChunkMap::Range& range : ranges) {
    const uint64_t begin = uint64_t{shift_bytes} + range.offset;
    const uint64_t end = std::min(begin + range.length, bits.size() * kBlockSizeBytes);
    for (uint64_t at = begin; at < end; at += kBlockSizeBytes)
      bits[at / kBlockSizeBytes] = true;
  }
}

}  // namespace cairn
