// Restores a snapshot, or a file or directory in one. It only clones and renames, so an interruption loses nothing.
// Blocking; for commands.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "fs/admin/progress.h"

namespace cairn {

// DIRECTORY/.snapshots/NAME/BELOW, without symbolic links.
struct SnapshotPath {
  std::filesystem::path directory;
  std::string name;
  std::filesystem::path below;  // empty: the snapshot itself
};
// kInvalid if `path` exists and is not in a snapshot.
Result<SnapshotPath> find_snapshot_path(const std::string& path);

struct SnapshotRestored {
  std::filesystem::path path;
  std::filesystem::path previous = {};  // where the former content of `path` is; empty: it had none
  std::vector<std::string> stayed = {};  // describes the settings and snapshots that only `previous` has
};
// Creates `to`, which must not exist. If `to` is empty, restores `source` in its original place. A directory there
// keeps its inode, because exports, mountpoints, quotas and snapshots refer to it. Its subdirectories keep their
// settings (carried_settings.h). Unless `force` is set, kBusy if one of them has an export, a claim or a mirror.
Result<SnapshotRestored> restore_snapshot(const std::string& source, const std::string& to, bool force,
                                          const ShowProgress& progress);

}  // namespace cairn
