// FailedReplicas answers writers that report failed replicas: other servers replace them, or the chunk continues with
// fewer copies (docs/internals/protocol.md, "Versions" 5).
//
// Event-loop thread only. Destroy it only when no call is waiting.
#pragma once

#include "common/proto/messages.h"
#include "common/runtime/task.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/space/new_chunks.h"
#include "master/chunks/writing/raises.h"

namespace cairn {

class FailedReplicas {
 public:
  FailedReplicas(ChunkRoom& room, Raises& raises, NewChunks& new_chunks)
      : room_(room), raises_(raises), new_chunks_(new_chunks) {}
  // See Chunks::replica_failed().
  Task<Result<OpenChunkReply>> replace(ReplicaFailedRequest request);

 private:
  // `full`: the replicas had no space.
  Task<Result<OpenChunkReply>> replace_now(ReplicaFailedRequest request, bool full);
  void note_failures(const ReplicaFailedRequest& request, bool full);

  ChunkRoom& room_;
  Raises& raises_;
  NewChunks& new_chunks_;
};

}  // namespace cairn
