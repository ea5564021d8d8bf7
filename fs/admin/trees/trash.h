// Sets how long removed files are kept, and deletes them early (docs/trash.md). MountedDirectory::settings() has the
// times, trash_selection.h lists entries, and trash_restore.h restores them. Blocking.
#pragma once

#include <cstdint>

#include "fs/admin/trees/trash_selection.h"

namespace cairn {

// 0 turns the trash off. kPermission if the time is above the limit.
Result<void> set_trash_time(const MountedDirectory& directory, uint64_t time_ms);
// 0 removes the directory's own limit. Returns the limit that applies now; 0: none.
Result<uint64_t> limit_trash_time(const MountedDirectory& directory, uint64_t limit_ms);

struct TrashPurged {
  uint64_t entries = 0, bytes = 0;
};
// Deletes the chosen entries permanently.
Result<TrashPurged> empty_trash(TrashSelection selection);

}  // namespace cairn
