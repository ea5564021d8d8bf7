// MetaDecisions: what the leader decides about an operation before it is logged, because the state machine cannot:
// servers for chunks, free inode numbers, and what all masters of the group support.
//
// Loop thread only.
#pragma once

#include "master/chunks/chunks.h"
#include "master/core/core.h"
#include "master/leases/lease_table.h"
#include "master/sessions/sessions.h"

namespace cairn {

class MetaDecisions {
 public:
  // `inodes_max`: when there are so many inodes, no more are created.
  MetaDecisions(MasterCore& core, const LeaseTable& leases, Chunks& chunks, uint64_t inodes_max)
      : core_(core), leases_(leases), chunks_(chunks), inodes_max_(inodes_max) {}

  // Completes the operation.
  Task<Result<void>> decide(SessionId session, MetaOp& op);
  // Call this when the leases have been recalled. Seals the chunks that the operation shares.
  Task<Result<void>> seal_shared(SessionId session, const MetaOp& op, TimePoint deadline);

  uint64_t room_for_inodes() const;
  // kNoSpace if the request creates an inode that is too many. Concurrent ones may exceed the limit by their number.
  Result<void> room_for_inode(const MutateRequest& request) const;

 private:

  MasterCore& core_;
  const LeaseTable& leases_;
  Chunks& chunks_;
  const uint64_t inodes_max_;
};

}  // namespace cairn
