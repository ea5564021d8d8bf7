// CodedReads reads ranges of a chunk from a Source: from its copy, from the data parts, or, if one of these fails,
// decoded from the others. Damage in any number of parts is corrected, as long as each block has enough intact ones.
// Each block that it returns matches the checksum that its writer has computed.
//
// Event-loop thread only. `reads` must outlive it. Await stop() before destroying it.
#pragma once

#include "chunkserver/coding/source.h"
#include "common/base/metrics.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

class CodedReads {
 public:
  CodedReads(World& world, StoredReads& reads);

  // Offset and size are whole blocks, at most kMaxPayloadBytes. kIo: too few parts can be read.
  Task<Result<Blocks>> read(SourcePtr source, uint32_t offset, uint32_t size);
  // The blocks of the chunk that are not holes.
  Task<Result<BlockBits>> map(SourcePtr source);
  // Computes whole blocks of a data part without reading it. `unused`: bits of further parts that count as lost.
  // kCorrupt: the parts do not belong together. Adds the parts that fail to `failed`, unless it is null.
  Task<Result<Blocks>> decode(SourcePtr source, PartLayout::Piece lost, uint16_t unused, FailedParts* failed = nullptr);

  Task<void> stop() { return tasks_.stop(); }

 private:
  // `absent`: bits of the parts that are not worth asking.
  Task<Result<Blocks>> read_piece(SourcePtr source, PartLayout::Piece piece, uint16_t absent);
  Task<Result<Blocks>> read_or_decode(SourcePtr source, PartLayout::Piece piece, FailedParts* failed);
  Task<Result<Blocks>> read_stored(SourcePtr source, PartLayout::Piece piece, FailedParts* failed);
  Task<Result<BlockBits>> read_bitmap(SourcePtr source, uint8_t parity);
  Task<Result<BlockBits>> map_data(SourcePtr source);
  bool is_doubtful(const Source& source, uint8_t number) const;

  StoredReads& reads_;
  Counter& decoded_bytes_;
  Semaphore memory_;
  TaskGroup tasks_;
};

}  // namespace cairn
