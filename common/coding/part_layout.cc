#include "common/coding/part_layout.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn {

std::optional<PartLayout> PartLayout::of(uint64_t code_number, uint64_t chunk_bytes) {
  const std::optional<Code> code = code_numbered(code_number);
  if (!code || chunk_bytes == 0 || chunk_bytes > kChunkSizeBytes) return std::nullopt;
  return PartLayout(*code, static_cast<uint32_t>(chunk_bytes));
}

uint32_t PartLayout::chunk_blocks() const {
  return static_cast<uint32_t>((chunk_bytes_ + kBlockSizeBytes - 1) / kBlockSizeBytes);
}

uint32_t PartLayout::stride() const {
  return static_cast<uint32_t>((chunk_blocks() + code_.data - 1) / code_.data * kBlockSizeBytes);
}

uint32_t PartLayout::part_bytes(uint8_t number) const {
  if (number >= code_.data) return bitmap_offset() + bitmap_bytes();
  return std::min(stride(), chunk_bytes_ - std::min(chunk_bytes_, number * stride()));
}

uint64_t PartLayout::stored_bytes(uint32_t allocated_bytes) const {
  const uint64_t trailer_bytes = part_bytes(code_.data) - stride();
  return allocated_bytes + code_.parity * (std::min(stride(), allocated_bytes) + trailer_bytes);
}

std::vector<PartLayout::Piece> PartLayout::pieces(uint32_t offset, uint32_t length) const {
  std::vector<Piece> all;
  const auto end = static_cast<uint32_t>(std::min<uint64_t>(uint64_t{offset} + length, chunk_bytes_));
  while (offset < end) {
    const uint32_t in_part = offset % stride();
    all.push_back({static_cast<uint8_t>(offset / stride()), in_part, std::min(end - offset, stride() - in_part)});
    offset += all.back().length;
  }
  return all;
}

std::optional<PartLayout> layout_of(const ChunkParts& parts) {
  const std::optional<PartLayout> layout = PartLayout::of(parts.code, parts.length);
  return layout && parts.servers.size() == layout->code().parts() ? layout : std::nullopt;
}

}  // namespace cairn
