// WriterSearch finds the mounts that can change a part of the namespace without asking the masters
// (docs/decisions/041-scope-of-a-freeze.md). If it is in doubt about a mount, it includes it.
//
// Loop thread only. Several searches may run at the same time.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "master/chunks/chunks.h"
#include "master/sessions/sessions.h"
#include "master/sessions/tree_scope.h"

namespace cairn {

// One search reads the inodes of so many exclusive leases. The mounts with the most leases count as writers unread.
inline constexpr size_t kSearchedLeasesMax = 50'000;

class WriterSearch {
 public:
  WriterSearch(MasterCore& core, Sessions::Kept& kept, Chunks& chunks) : core_(core), kept_(kept), chunks_(chunks) {}

  // Those of `mounts` that have an exclusive lease, a page slot, an open chunk or a request under way in the scope. All
  // sessions must have reported their leases. The answer stays true only after Writers::close().
  Task<Result<std::set<SessionId>>> find(TreeScope scope, std::set<SessionId> mounts);
  // Whether an ended session has an open chunk in the scope. Chunks whose servers are down count only with
  // `also_stuck`.
  Task<Result<bool>> awaits_recovery(TreeScope scope, bool also_stuck);

 private:
  // The inodes of everything but the open chunks. Adds the mounts with too many leases to `unread`.
  std::map<SessionId, std::vector<InodeId>> held_by(const std::set<SessionId>& mounts,
                                                    std::set<SessionId>& unread) const;
  enum class Writer : uint8_t { kAlive, kEnded, kRecoverable };  // the last: has ended, and the chunk's servers are up
  Task<Result<bool>> has_open_chunk(TreeScope scope, SessionId session, Writer writer);

  MasterCore& core_;
  Sessions::Kept& kept_;
  Chunks& chunks_;
};

}  // namespace cairn
