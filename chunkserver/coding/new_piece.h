// NewPiece computes what a chunkserver is ordered to build: a copy, a data part or a parity part. Holes stay holes. The
// blocks of copies and data parts keep the checksums of their writer.
//
// Event-loop thread only. `reads` must outlive it.
#pragma once

#include <vector>

#include "chunkserver/coding/coded_reads.h"
#include "chunkserver/replication/copy_source.h"

namespace cairn {

class NewPiece final : public CopySource {
 public:
  // `target`: a part of the source, or any other id for a copy.
  NewPiece(CodedReads& reads, SourcePtr source, ChunkId target, OwnerHint owner)
      : reads_(reads), source_(std::move(source)), target_(target), owner_(owner) {}

  Task<Result<ChunkMap>> map() override;
  Task<Result<ReadResult>> read(ChunkMap::Range range) override;
  uint32_t read_factor() const override;
  ReadResult trailer() const override;

 private:
  bool is_parity() const { return is_part(target_) && part_number(target_) >= source_->layout.code().data; }
  // Where a copy or a data part begins in the chunk.
  uint32_t start() const { return is_part(target_) ? part_number(target_) * source_->layout.stride() : 0; }
  uint32_t length() const;
  Task<Result<Blocks>> read_parity(ChunkMap::Range range);

  CodedReads& reads_;
  SourcePtr source_;
  ChunkId target_;
  OwnerHint owner_;
  BlockBits data_;                   // of the chunk
  std::vector<uint32_t> checksums_;  // of the chunk, for the trailer
};

}  // namespace cairn
