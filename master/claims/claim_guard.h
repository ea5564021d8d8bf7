// ClaimGuard keeps other mounts from changing a claimed tree (docs/decisions/036-claims.md). It refuses their changes
// and their requests for exclusive leases. Leases from before a claim are recalled, so no written data is lost.
//
// Loop thread only.
#pragma once

#include <set>
#include <vector>

#include "master/core/core.h"
#include "master/sessions/sessions.h"

namespace cairn {

// The directory whose claim the operation takes; 0: none.
InodeId claimed_by(const MetaOp& op);

class ClaimGuard {
 public:
  ClaimGuard(MasterCore& core, Sessions::Kept& kept, Sessions& sessions)
      : core_(core), kept_(kept), sessions_(sessions) {}

  // False in a cluster that never had a claim. The checks then always succeed.
  bool is_needed() const { return core_.machine().counters().trees.had_claims; }

  // kReadOnly if another mount has claimed the inode, unless the session still has its exclusive lease. The caller has
  // a ticket of Writers, and keeps it until it has granted the lease.
  Task<Result<void>> check(SessionId session, InodeId inode);
  Task<Result<void>> check(SessionId session, const MetaOp& op);
  // For a caller without a ticket, which grants the lease immediately. False if the answer is not in memory.
  bool allows_now(SessionId session, InodeId inode) const;

  // Call this after each mutation, without a ticket. `claimed`: from claimed_by(). Afterwards no other session can
  // change a tree that the mutation has claimed, or has moved into a claim. `reply` must outlive the task.
  Task<Result<void>> enforce(SessionId session, InodeId claimed, const MutationReply* reply, TimePoint deadline);

 private:
  Task<Result<void>> recall_others(SessionId session, InodeId top, TimePoint deadline);
  Task<Result<std::set<InodeId>>> keep_within(std::vector<InodeId> inodes, InodeId top);
  Task<Result<void>> wait_for_requests(InodeId top, TimePoint deadline);
  Task<Result<std::vector<Recalls::Holding>>> find_others(SessionId session, InodeId top);

  MasterCore& core_;
  Sessions::Kept& kept_;
  Sessions& sessions_;
};

}  // namespace cairn
