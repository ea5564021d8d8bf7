#include "master/claims/claim_list.h"

#include <utility>

#include "master/namespace/trees/tree_reads.h"

namespace cairn {

Task<Result<TreeInfoReply>> read_claim_list(MasterCore& core, TreeInfoRequest request, SessionRecord asker) {
  return core.read([request = std::move(request), asker = std::move(asker)](Machine& machine, ReadMode mode) {
    SessionCounts sessions;
    for (const SessionEntry& entry : machine.sessions()) {
      if (!entry.session.ended && !entry.session.lapsed) ++sessions[{entry.session.host, entry.session.mountpoint}];
    }
    return machine.read(mode,
                        [&](const RecordReader& records) { return read_claims(records, request, asker, sessions); });
  });
}

}  // namespace cairn
