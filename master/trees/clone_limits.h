// Checks the clone of a tree against the quotas of the users and groups that own its files. The state machine cannot do
// this, because it learns the size of a clone only while it fills it. Administrators are exempt.
//
// Loop thread only. `core` must outlive the tasks.
#pragma once

#include "master/core/core.h"

namespace cairn {

// Whether the source must be counted. kAgain while other clones are unfilled, because the accounts lack their files.
Task<Result<bool>> clone_needs_count(MasterCore& core, CloneTreeOp clone);
// Call this inside the SnapshotGate; for a live source, with the mounts frozen. kQuota if the clone does not fit,
// kPermission if the source is too large to count, kOverload at the deadline, or an error of clone_needs_count().
Task<Result<void>> check_clone_limits(MasterCore& core, CloneTreeOp clone, TimePoint deadline);

}  // namespace cairn
