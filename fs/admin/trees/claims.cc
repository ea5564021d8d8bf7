#include "fs/admin/trees/claims.h"

namespace cairn {

Result<void> change_claim(const MountedDirectory& directory, ClaimChange change, bool force) {
  Result<void> done = directory.apply(ClaimOp{.change = change, .force = force});
  if (!done.failed_with(ErrorCode::kBadMessage)) return done;
  return Error(ErrorCode::kNotSupported,
               "this mount or the leading master runs an older version than 0.4.0: upgrade both");
}

}  // namespace cairn
