// Handovers passes a chunk from one writer to the next without a new version (docs/internals/protocol.md, "Versions"
// 14).
//
// A version bump is needed if it is unknown what each replica has, and which writes may still arrive. A writer that
// releases a chunk knows both: everything that it sent is on disk on every replica. A late message from it has a
// sequence number that every replica already has, so it changes nothing. The next writer continues the numbers.
// Event-loop thread only.
#pragma once

#include <vector>

#include "master/chunks/writing/raises.h"
#include "master/leases/released_chunks.h"

namespace cairn {

class Handovers {
 public:
  explicit Handovers(ChunkRoom& room) : room_(room) {}
  void released(SessionId session, const std::vector<ReleasedChunk>& chunks);
  // Lets this session continue under the same version, if the previous writer has released the chunk. `own`: set if
  // this session has released it itself. After any error, the version must be bumped. The caller holds the chunk's
  // lock.
  Task<Result<Raises::Raised>> take(ChunkId chunk, SessionId session, ReleasedChunk own);

 private:
  ChunkRoom& room_;
  ReleasedChunks released_;
};

}  // namespace cairn
