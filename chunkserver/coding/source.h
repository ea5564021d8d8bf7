// Source: a valid ChunkSource, with its layout. Plain values.
#pragma once

#include <memory>

#include "chunkserver/coding/stored_reads.h"
#include "common/base/part_id.h"
#include "common/coding/part_layout.h"

namespace cairn {

struct Source {
  ChunkSource where;
  PartLayout layout;

  bool is_copy() const { return static_cast<bool>(where.copy.server); }
  Stored copy() const {
    return {where.copy, where.capability, where.chunk, where.version, layout.chunk_bytes(), where.sequence};
  }
  Stored part(uint8_t number) const {
    return {where.parts.servers.at(number), where.capability, part_id(where.chunk, number), where.version,
            layout.part_bytes(number)};
  }
  bool doubts(uint8_t number) const { return (where.parts.doubtful >> number & 1) != 0; }
};

// The parts that could not be read for one range, as bits.
struct FailedParts {
  uint16_t damaged = 0;  // in some block of the range
  uint16_t absent = 0;   // in all blocks

  void note(uint8_t number, const Error& error) {
    const bool is_damage = error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kIo;
    (is_damage ? damaged : absent) |= static_cast<uint16_t>(1 << number);
  }
};

// Shared by a request and its reads, some of which may end after it.
using SourcePtr = std::shared_ptr<const Source>;

// kInvalid if the message does not describe a chunk that can be coded.
inline Result<SourcePtr> check_source(ChunkSource where) {
  const std::optional<PartLayout> layout = layout_of(where.parts);
  if (!layout || !where.chunk || where.chunk > kLastCodableChunk || where.version == kAnyVersion)
    return Error(ErrorCode::kInvalid, "chunk " + to_string(where.chunk) + ": invalid version, code, length or parts");
  return std::make_shared<const Source>(std::move(where), *layout);
}

}  // namespace cairn
