// CopySource computes the content that ChunkCopier stores, instead of another server's replica (chunkserver/coding).
//
// Event-loop thread only. The copier calls map(), then read() for all its ranges, several at a time, then trailer().
#pragma once

#include "chunkserver/store/chunk_store.h"

namespace cairn {

class CopySource {
 public:
  virtual ~CopySource() = default;

  // The status gives the new replica its length, sequence number and owner.
  virtual Task<Result<ChunkMap>> map() = 0;
  virtual Task<Result<ReadResult>> read(ChunkMap::Range range) = 0;
  // How many bytes read() fetches for each one that it returns.
  virtual uint32_t read_factor() const = 0;
  // Further blocks that depend on all those that were read. May be empty.
  virtual ReadResult trailer() const = 0;
};

}  // namespace cairn
