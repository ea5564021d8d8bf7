// Finds the entries of the trash that a command names. Blocking; for commands.
#pragma once

#include <cstdint>
#include <filesystem>
#include <limits>
#include <string>
#include <vector>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

struct TrashFilter {
  std::string directory;           // may also be a removed directory, or a file
  std::vector<std::string> paths;  // absolute, or relative to `directory` or the working directory; empty: all
  std::vector<uint64_t> ids;       // empty: all
  int64_t since_ns = std::numeric_limits<int64_t>::min(), before_ns = std::numeric_limits<int64_t>::max();
  bool with_older = true;         // false: without what erase_older_entries() erases, unless `ids` names it
  size_t entries_max = SIZE_MAX;  // a larger trash is refused
  bool unambiguous = false;       // a relative path with several meanings is refused
};

// How much of a directory's trash the user sees.
struct TrashSight {
  bool all_users = true;
  // Files of other users anywhere in this trash that the user has removed, or that were in the user's directories. The
  // masters report neither their names nor any other files.
  size_t hidden_files = 0;
  std::string restriction = {};  // as in TreeInfoReply

  // Says why the user may not see an entry, and whom to ask. Empty if the user sees all.
  std::string explanation() const;
  // The message that nothing was found: `is_absent` if that is certain, or else `is_not_shown` with the explanation.
  std::string denial(const std::string& is_absent, const std::string& is_not_shown) const;
};

struct TrashSelection {
  // TrashFilter::directory, or the nearest directory above it that exists. Paths of entries are relative to it.
  MountedDirectory base;
  std::filesystem::path base_path;
  TrashSight sight = {};
  std::vector<TrashEntry> chosen = {};             // in the order of their removal
  std::vector<TrashEntry> other_directories = {};  // the other removed directories, in the same order
  size_t older = 0;                                // entries that are left out for TrashFilter::with_older
  size_t foreign_files = 0;                        // of other users, from the same removals as `chosen`
};

// kNotFound if one of the paths or ids matches nothing.
Result<TrashSelection> select_trash(const TrashFilter& filter, const ShowProgress& progress);

}  // namespace cairn
