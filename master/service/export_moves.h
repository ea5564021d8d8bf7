// ExportMoves: a directory that moves can leave or enter exports, or carry some with it. That changes the rights of
// clients as a change of the rules does (ExportControl), so their sessions write back before, and lose leases after.
//
// Loop thread only.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "master/core/core.h"
#include "master/sessions/sessions.h"

namespace cairn {

class ExportMoves {
 public:
  ExportMoves(MasterCore& core, Sessions::Kept& kept, Sessions& sessions)
      : core_(core), leases_(kept.leases), open_files_(kept.open_files), recalls_(kept.recalls), sessions_(sessions) {}

  struct Effect {
    SessionId session;
    InodeId tree;                         // its leases in this directory and below become wrong; 0: none
    std::vector<InodeId> ways;            // these directories are not exported to it, and show other names afterwards
    LeaseTable::Withholding withholding;  // set if it was writing in `tree`
  };
  using Effects = std::vector<Effect>;

  // If false, the other functions need not be called.
  bool may_concern(const MetaOp& op) const;
  Task<Result<Effects>> prepare(SessionId by, RenameOp rename, TimePoint deadline);
  // For a mutation during which the exports have changed: any session may have lost rights in what it has moved.
  void add_all_sessions(Effects& effects, const MutationReply& reply) const;
  // Call this when the rename is applied.
  Task<void> finish(SessionId by, Effects effects, TimePoint deadline);
  // The number of calls of finish(). They do not recall leases that are granted later.
  uint64_t finished() const { return finished_; }

  // A session can move, too: to a certificate or an address with other exports. Call this before Sessions::arrived().
  void notice(SessionId session, const RpcConnection& connection);
  // If it has moved, starts to recall all its leases.
  Task<void> settle(SessionId session);

 private:
  Task<Result<Effects>> effects_of(InodeId from, std::string name, InodeId to, TimePoint deadline);
  Task<std::vector<InodeId>> keep_within(std::vector<InodeId> inodes, InodeId tree);

  MasterCore& core_;
  LeaseTable& leases_;
  const OpenFiles& open_files_;
  Recalls& recalls_;
  Sessions& sessions_;
  std::set<SessionId> moved_;
  uint64_t finished_ = 0;
};

}  // namespace cairn
