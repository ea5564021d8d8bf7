// MetaMutations: a client's change of the namespace, from its request to its reply. Locks what the operation affects
// (common/namespace/operations.h), recalls the leases on that (docs/decisions/007-recalls.md), proposes the command,
// and adds new leases to the reply. Knows no operation by name: see MetaDecisions for those that need more.
//
// Loop thread only.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "common/namespace/operations.h"
#include "master/chunks/chunks.h"
#include "master/core/core.h"
#include "master/service/meta_decisions.h"
#include "master/service/meta_leases.h"
#include "master/service/object_locks.h"
#include "master/sessions/removals.h"
#include "master/sessions/sessions.h"
#include "master/trees/trees.h"

namespace cairn {

class MetaMutations {
 public:
  MetaMutations(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Trees& trees,
                Removals& removals, ObjectLocks& objects, MetaLeases& leases, MetaDecisions& decisions)
      : core_(core),
        kept_(kept),
        sessions_(sessions),
        chunks_(chunks),
        trees_(trees),
        removals_(removals),
        objects_(objects),
        leases_(leases),
        decisions_(decisions) {}

  // Fails if the client's rights have changed since its request was allowed.
  using CheckRights = std::function<Result<void>()>;
  // Not for a journal or a change of file locks: see Journals and MetaLocks.
  Task<Result<MutationReply>> apply(MutateRequest request, CheckRights check_rights, TimePoint deadline);

 private:
  // What an operation holds until its command is applied. Released in the opposite order.
  struct Prepared {
    ObjectLocks::Held objects;
    Recalls::Change change;
    SnapshotGate::Pass pass;
    InodeId losing;  // a file that may lose its last name
    // Of a directory whose removal will probably fail. It prevents new leases, but recalls the others only afterwards.
    std::optional<Recalls::Change> not_empty;
  };
  struct Unknown {
    InodeId inode;
    InodeUse use = InodeUse::kChange;
  };
  Task<Result<MutationReply>> propose(MutateRequest request, CheckRights check_rights, TimePoint deadline);
  Task<Result<void>> take_turns(SessionId session, const Description& what, TimePoint deadline);
  Task<Result<void>> prepare(const MutateRequest& request, const Description& what, Prepared& prepared,
                             TimePoint deadline);
  Task<Result<void>> wait_for_reports(SessionId session, const Description& what, TimePoint deadline);
  std::optional<Unknown> find_unknown(const Affected& affected) const;
  Task<Result<void>> wait_for_others(const MutateRequest& request, const Description& what, ChangeId change,
                                     TimePoint deadline);
  bool blocks_recall(SessionId session, const Description& what) const;
  // Returns what the operation affects, and locks the inodes that it changes. Before that, other sessions report their
  // changes to these names.
  Task<Result<std::vector<Touched>>> find_and_lock(SessionId session, const Description& what, Prepared& prepared,
                                                   TimePoint deadline);
  Task<Result<void>> lock_inodes(SessionId session, const Description& what, std::vector<InodeId> inodes,
                                 Prepared& prepared, TimePoint deadline);
  Task<Affected> find_affected(SessionId session, const Description& what, Prepared& prepared);
  void finish(SessionId session, const Description& what, ChangeId change, MutationReply& reply);
  Lease lease_of_directories(SessionId session, ChangeId change, const MutationReply& reply);
  TimePoint now() const { return core_.world().clock().now(); }

  MasterCore& core_;
  Sessions::Kept& kept_;
  Sessions& sessions_;
  Chunks& chunks_;
  Trees& trees_;
  Removals& removals_;
  ObjectLocks& objects_;
  MetaLeases& leases_;
  MetaDecisions& decisions_;
};

}  // namespace cairn
