// Compares two versions of a directory tree by their inode numbers, sizes and times. It reads no file data. Blocking.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/namespace/changed_inodes.h"
#include "fs/admin/progress.h"

namespace cairn {

enum class DifferenceKind : uint8_t {
  kRemoved,
  kAdded,
  kRenamed,
  kReplaced,    // another file has the name
  kModified,    // size or modification time
  kAttributes,  // mode, owner, links or extended attributes
};
std::string_view to_string(DifferenceKind kind);

struct Difference {
  DifferenceKind kind;
  std::string path;  // relative; "." for the top
  bool directory = false;
  std::string old_path = {};  // kRenamed
  // kModified and kAttributes: whether data of the file was written, whatever its times say. No value: unknown.
  std::optional<bool> written = {};
};

// Each path is a snapshot of the same directory, or the directory itself. The result is sorted by path. Entries that
// have only moved with their directory are not part of it. With the `changes` of two snapshots, it lists only the
// directories in which something has changed.
Result<std::vector<Difference>> compare_trees(const std::string& older, const std::string& newer,
                                              const std::optional<ChangedInodes>& changes, const ShowProgress& show);

}  // namespace cairn
