// The old versions of a path, in the trash and in the snapshots of all directories above it (docs/trash.md). It uses
// only the caller's rights, and follows neither renames nor symbolic links in snapshots. Blocking; for commands.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/proto/messages.h"
#include "fs/admin/progress.h"
#include "fs/admin/trees/trash_selection.h"

namespace cairn {

// What stat(2) tells about a file. Files with equal stamps count as one version.
struct FileStamp {
  int64_t modified_ns = 0;
  int64_t changed_ns = 0;
  uint64_t size = 0;
  uint32_t type = 0;  // S_IFMT

  auto operator<=>(const FileStamp&) const = default;
};

struct SnapshotPlace {
  uint64_t epoch = 0;
  int64_t created_ns = 0;
  std::filesystem::path snapshot;  // DIRECTORY/.snapshots/NAME
  std::filesystem::path below;     // leads from there to the file
};

struct SnapshotVersion {
  FileStamp stamp;
  // The newest first. A directory has only one, because its stamp does not show changes below it.
  std::vector<SnapshotPlace> places;
};

struct Versions {
  std::filesystem::path path;                 // absolute; no directory in it is a symbolic link
  std::optional<FileStamp> current;           // no value: the path does not exist
  std::vector<SnapshotVersion> in_snapshots;  // the oldest first
  std::vector<TrashEntry> in_trash;           // likewise; also an editor's backup, NAME~
  std::filesystem::path trash_top;            // the paths of the entries are relative to it

  size_t snapshots_searched = 0;
  size_t snapshots_denied = 0;  // their old permissions keep the caller out
  size_t snapshots_hidden = 0;  // of directories that the caller cannot open, or that are above the mount
  bool trash_is_on = false;
  bool trash_is_partial = false;  // it is too large to look for earlier directories with the same path
  TrashSight sight = {};
};

// `typed` need not exist. Fails if any place cannot be searched for another reason than the caller's rights.
Result<Versions> find_versions(const std::string& typed, const ShowProgress& progress);

// "s17" for an epoch, "t554" for an entry of the trash.
std::string version_id(const SnapshotPlace& place);
std::string version_id(const TrashEntry& entry);

}  // namespace cairn
