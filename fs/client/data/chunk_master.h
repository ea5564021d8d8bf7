// ChunkMaster: the requests to the masters that are needed to read and write a chunk. MasterLink implements it, so the
// classes in this directory need not know about sessions, leases or the leader.
//
// Event-loop thread only. Each call fills in the session, and repeats its request until a master answers or its time is
// up. Must outlive all calls.
#pragma once

#include "common/base/result.h"
#include "common/proto/messages.h"
#include "common/runtime/clock.h"
#include "common/runtime/task.h"
#include "fs/client/data/patience.h"

namespace cairn {

class ChunkMaster {
 public:
  virtual ~ChunkMaster() = default;

  // Returns a chain without the failed replicas. An error is final unless is_temporary().
  virtual Task<Result<OpenChunkReply>> replica_failed(ReplicaFailedRequest request) = 0;
  // Returns the chunk's grant with a new capability.
  virtual Task<Result<ChunkGrant>> renew_grant(RenewGrantRequest request) = 0;
  virtual Task<Result<EmptyReply>> report_bad_replica(ReportBadReplicaRequest request, TimePoint deadline) = 0;
  // Whether the file's chunk at `index` is lost or damaged, so that no returning server would help. False if unknown.
  // `chunk`: the one that this mount writes there, perhaps without a commit so far; 0: none.
  virtual Task<bool> has_lost(InodeId inode, uint64_t index, ChunkId chunk) = 0;
  virtual Patience& patience() = 0;
};

}  // namespace cairn
