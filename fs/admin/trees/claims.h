// Claims: one mount is the only one that may change a directory tree (docs/claims.md). MountedDirectory::settings()
// shows them. Blocking.
#pragma once

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

// Changes the claim for the directory's mount. kBusy if it belongs to another mount, unless `force` is set. Without
// `force`, a claim can also be taken if it is offered, or if its mount has no session.
Result<void> change_claim(const MountedDirectory& directory, ClaimChange change, bool force = false);

}  // namespace cairn
