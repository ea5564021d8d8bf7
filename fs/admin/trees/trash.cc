#include "fs/admin/trees/trash.h"

#include <algorithm>
#include <fmt/core.h>
#include <functional>

#include "common/base/quantity.h"

namespace cairn {

Result<void> set_trash_time(const MountedDirectory& directory, uint64_t time_ms) {
  Result<TreeInfoReply> settings = directory.settings();
  if (!settings) return settings.error();
  // The masters apply the limit to each removal. This check only avoids a false promise.
  if (const uint64_t limit_ms = settings->trash_limit_ms.value_or(0); limit_ms != 0 && time_ms > limit_ms) {
    return Error(ErrorCode::kPermission, "the trash time is limited to " + duration_text(limit_ms) +
                                             " here; an administrator can change that with 'cairn trash limit'");
  }
  return directory.apply(SetTreeOp{.trash_ms = time_ms});
}

Result<uint64_t> limit_trash_time(const MountedDirectory& directory, uint64_t limit_ms) {
  if (Result<void> done = directory.apply(SetTreeOp{.trash_limit_ms = limit_ms}); !done) return done.error();
  Result<TreeInfoReply> settings = directory.settings();
  if (!settings) return settings.error();
  return settings->trash_limit_ms.value_or(0);
}

Result<TrashPurged> empty_trash(TrashSelection selection) {
  std::vector<TrashEntry>& entries = selection.chosen;
  // The masters find an entry through the removed directories above it, so those go last.
  std::ranges::sort(entries, std::greater<>(),
                    [](const TrashEntry& entry) { return entry.directory ? entry.path.size() : SIZE_MAX; });
  ProgressLine progress(selection.base.progress());
  PurgeTrashOp purge;
  uint64_t bytes = 0;
  for (size_t i = 0; i < entries.size(); ++i) {
    purge.inodes.push_back(entries[i].inode);
    if (!entries[i].directory && !entries[i].file) bytes += entries[i].size;
    if (purge.inodes.size() < kPurgedAtOnceMax && i + 1 < entries.size()) continue;
    if (Result<void> done = selection.base.apply(purge); !done) return done.error();
    purge.inodes.clear();
    progress.update({.what = "deleting entries", .done = i + 1, .total = entries.size()});
  }
  return TrashPurged{.entries = entries.size(), .bytes = bytes};
}

}  // namespace cairn
