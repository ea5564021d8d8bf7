// Copies of files and directory trees that share their data with the original (copy-on-write). Blocking; for commands.
#pragma once

#include <string>

#include "common/base/result.h"
#include "fs/admin/progress.h"

namespace cairn {

struct FileClone {
  std::string file, to;
  bool force = false;  // replace an existing file
  bool keep_times = false;
};
// The copy appears when it is complete.
Result<void> clone_file(const FileClone& arguments);
// Creates `to`, which must not exist. The masters fill it in the background.
Result<void> clone_tree(const std::string& directory, const std::string& to, const ShowProgress& progress);

// Copies the owner, extended attributes and mode between two descriptors, as far as the caller may set them.
Result<void> clone_attributes(int from, int to);
Result<void> clone_times(int from, int to);
// Fails unless both paths are on one Cairn mount. They need not exist.
Result<void> check_same_mount(const std::string& from, const std::string& to);

}  // namespace cairn
