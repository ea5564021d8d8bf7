// MetaOpenFiles answers the requests that open and close files. A file without a name stays until its last close.
//
// Loop thread only. Lives for one term.
#pragma once

#include <set>
#include <utility>

#include "common/runtime/sync.h"
#include "master/service/meta_leases.h"
#include "master/sessions/removals.h"

namespace cairn {

class MetaOpenFiles {
 public:
  MetaOpenFiles(MasterCore& core, OpenFiles& open_files, Sessions& sessions, Removals& removals, MetaLeases& leases)
      : core_(core),
        open_files_(open_files),
        sessions_(sessions),
        removals_(removals),
        leases_(leases),
        closed_(core.world().executor()) {}

  Task<Result<AttributesReply>> open(OpenRequest request, TimePoint deadline);
  // The session must have reported to this leader.
  Task<Result<EmptyReply>> close(CloseRequest request, TimePoint deadline);

 private:
  // If the session's last close of the file is under way, waits until it is done.
  Task<Result<void>> wait_closed(SessionId session, InodeId inode, TimePoint deadline);
  Task<Result<void>> release_orphans(CloseInodes command);

  MasterCore& core_;
  OpenFiles& open_files_;
  Sessions& sessions_;
  Removals& removals_;
  MetaLeases& leases_;
  std::multiset<std::pair<SessionId, InodeId>> closing_;  // unlinked files that these sessions are closing
  Condition closed_;
};

}  // namespace cairn
