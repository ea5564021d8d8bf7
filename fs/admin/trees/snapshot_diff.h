// Compares two versions of a directory tree by their inode numbers, sizes and times. It reads no file data. Blocking.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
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
};

// Each path is a snapshot of the same directory, or the directory itself. The result is sorted by path. Entries that
// have only moved with their directory are not part of it.
Result<std::vector<Difference>> compare_trees(const std::string& older, const std::string& newer,
                                              const ShowProgress& show);

}  // namespace cairn
