// Creates, deletes, compares and schedules the snapshots of a directory (docs/snapshots.md).
// MountedDirectory::settings_and_snapshots() lists them, and snapshot_restore.h restores them. Blocking.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "fs/admin/trees/mounted_directory.h"
#include "fs/admin/trees/snapshot_diff.h"

namespace cairn {

// DIRECTORY/.snapshots/NAME.
std::string path_of_snapshot(const std::string& directory, const std::string& name);

// Returns the name. An empty one is made from the time. `lock_ms`: 0 for no lock.
Result<std::string> create_snapshot(const MountedDirectory& directory, const std::string& name, uint64_t lock_ms = 0);
Result<void> delete_snapshot(const MountedDirectory& directory, const std::string& name);
// `path` is that of `directory`. If `newer` is empty, compares with the directory as it is now.
Result<std::vector<Difference>> diff_snapshots(const MountedDirectory& directory, const std::string& path,
                                               const std::string& older, const std::string& newer);

// The snapshots and schedules of the directories above one, which also cover it.
struct OuterSnapshots {
  struct Directory {
    std::filesystem::path path;
    std::filesystem::path below;  // leads from there to the inner directory
    TreeInfoReply info;
  };
  std::vector<Directory> directories;  // those that have some; the nearest first
  // Of directories that the user cannot open, or that are above the mount or the exports.
  SnapshotsAbove hidden;
};
// `path` is that of `directory`, and `info` has its settings.
OuterSnapshots find_outer_snapshots(const MountedDirectory& directory, const std::string& path,
                                    const TreeInfoReply& info);

// Parts without a value stay as they are.
struct ScheduleChanges {
  std::optional<uint64_t> every_ms;
  std::optional<std::vector<KeepRule>> keep;
  std::optional<uint64_t> lock_ms;
  bool off = false;
};
// Returns the schedule. Only reads it if there are no changes.
Result<Schedule> change_schedule(const MountedDirectory& directory, const ScheduleChanges& changes);
// Whether owners may snapshot and clone their directories, here and below.
Result<void> allow_owner_snapshots(const MountedDirectory& directory, bool allowed);

}  // namespace cairn
