// Decoder makes copies from the parts of a coded chunk: for a writer, because parts are never written, or because the
// chunk's files no longer want a code. This is a version bump in which all replicas join. Until it has finished, the
// parts count, and readers use them.
//
// Event-loop thread only. Must outlive its calls.
#pragma once

#include "master/chunks/cold/part_orders.h"

namespace cairn {

class Decoder {
 public:
  explicit Decoder(ChunkRoom& room) : room_(room) {}

  // For a writer that waits: opens the chunk for the session, or without one seals the copies, so that they can be
  // cloned. The caller holds the chunk's lock. kConflict if it is no longer coded; kNoSpace;
  // kTooFewReplicas if too few parts or servers answer.
  Task<Result<Raises::Raised>> open(ChunkId id, SessionId session);
  // Seals the copies, and builds them only as fast as clients tolerate. A writer does not wait for it. The chunk must
  // be in ChunkRoom::running. Returns true on success; the type matches Encoder::encode().
  Task<Result<bool>> decode(ChunkId id);

 private:
  // `failed`: servers to leave out.
  Result<std::vector<ServerId>> choose(const ChunkRecord& chunk, bool for_writer,
                                       const std::vector<BuildOrder>& failed);
  Task<std::vector<BuildOrder>> build(ChunkEntry entry, std::vector<ServerId> servers, BuildChunkRequest request);
  // Adds the orders that fail to `failed`.
  Task<Result<Raises::Raised>> replace_parts(ChunkId id, SessionId session, bool for_writer,
                                             std::vector<BuildOrder>* failed);

  ChunkRoom& room_;
};

}  // namespace cairn
