// PartLayout tells where the bytes of a coded chunk are (docs/internals/formats.md, "Parts").
//
// Data part i has the bytes of the chunk from i * stride() on. A parity part has stride() bytes of parity, followed by
// a trailer: the checksum of each block of the chunk, and then one bit for each block that is not a hole.
//
// A plain value.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "common/coding/code.h"

namespace cairn {

class PartLayout {
 public:
  // Nullopt if the code is unknown, or if no chunk has this length.
  static std::optional<PartLayout> of(uint64_t code_number, uint64_t chunk_bytes);

  // A part takes no writes, so its sequence number can store the layout. A recovery of the metadata needs it.
  uint64_t as_sequence() const { return uint64_t{code_.number} << 32 | chunk_bytes_; }
  static std::optional<PartLayout> from_sequence(uint64_t sequence) {
    return of(sequence >> 32, sequence & UINT32_MAX);
  }

  const Code& code() const { return code_; }
  uint32_t chunk_bytes() const { return chunk_bytes_; }
  uint32_t chunk_blocks() const;
  // Whole blocks.
  uint32_t stride() const;
  // The last data parts of a very short chunk are empty.
  uint32_t part_bytes(uint8_t number) const;
  // An upper limit for the space of all parts, if a copy takes `allocated_bytes`.
  uint64_t stored_bytes(uint32_t allocated_bytes) const;

  // Offsets in a parity part.
  uint32_t checksum_offset(uint32_t chunk_block) const { return stride() + chunk_block * uint32_t{sizeof(uint32_t)}; }
  uint32_t bitmap_offset() const { return checksum_offset(chunk_blocks()); }
  uint32_t bitmap_bytes() const { return (chunk_blocks() + 7) / 8; }

  // A range of one data part.
  struct Piece {
    uint8_t number = 0;
    uint32_t offset = 0;  // in the part
    uint32_t length = 0;
  };
  // The pieces of a range of the chunk, in order. They end where the chunk ends.
  std::vector<Piece> pieces(uint32_t offset, uint32_t length) const;

  bool operator==(const PartLayout&) const = default;

 private:
  PartLayout(Code code, uint32_t chunk_bytes) : code_(code), chunk_bytes_(chunk_bytes) {}

  Code code_;
  uint32_t chunk_bytes_;
};

// Nullopt if the message is invalid.
std::optional<PartLayout> layout_of(const ChunkParts& parts);

}  // namespace cairn
