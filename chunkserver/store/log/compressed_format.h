// The format of a compressed segment (docs/internals/formats.md, "Compressed segments"): a table, the units without
// padding, and the table again. A unit is 16 consecutive blocks of the plain segment.
//
// Pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/units.h"

namespace cairn {

inline constexpr uint32_t kUnitBlocks = 16;
inline constexpr uint64_t kUnitBytes = uint64_t{kUnitBlocks} * kBlockSizeBytes;
inline constexpr uint64_t kCompressedSegmentBytesMax = 2 * kGiB;  // offsets have 32 bits

constexpr uint32_t units_for(uint32_t blocks) {
  return blocks / kUnitBlocks + (blocks % kUnitBlocks == 0 ? 0 : 1);
}
// Data stays as it is unless it shrinks to this size.
constexpr uint64_t worthwhile_bytes(uint64_t plain_bytes) {
  return plain_bytes - plain_bytes / 8;
}
constexpr uint64_t round_down_to_block(uint64_t bytes) {
  return bytes / kBlockSizeBytes * kBlockSizeBytes;
}
constexpr uint64_t round_up_to_block(uint64_t bytes) {
  return round_down_to_block(bytes + kBlockSizeBytes - 1);
}

struct UnitTable {
  uint32_t blocks = 0;         // of the plain segment
  std::vector<uint32_t> ends;  // of each unit, in bytes after the first table

  // The size of an encoded table, which is a multiple of the block size.
  static uint64_t bytes_for(uint32_t blocks);
  // The offset of a unit in the file. With the number of units: the end of the last one.
  uint64_t offset_of(uint32_t unit) const { return bytes_for(blocks) + (unit == 0 ? 0 : ends[unit - 1]); }

  // An encoded table begins and ends with `blocks`, as a u32. So both copies can be found.
  std::string encode() const;
  // Returns nothing if the bytes are damaged.
  static std::optional<UnitTable> decode(std::string_view bytes);
};

// `plain` and `out` have kUnitBytes. Returns the stored size: 0 for zeros, and kUnitBytes for a plain copy.
size_t compress_unit(std::span<const std::byte> plain, std::span<std::byte> out);
// `out` has kUnitBytes. Returns false if the unit cannot be expanded. Other damage only shows in the blocks' checksums.
bool expand_unit(std::span<const std::byte> stored, std::span<std::byte> out);

}  // namespace cairn
