// FileNames finds the present names of files whose changes were recorded without a name, by listing their directories.
// It lists a directory again only if a file is not where the last listing had it, and at most once per page.
//
// Blocking. Not thread-safe.
#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

class FileNames {
 public:
  // Completes the paths of changes with `name_unknown`, and clears that flag, if the file is still in its directory.
  void complete(const MountedDirectory& top, std::vector<ListedChange>& page);

 private:
  struct Listing {
    std::unordered_map<InodeId, std::string> names;  // empty name: the file was not found
    uint64_t page = 0;
  };
  // Empty if the directory has no name for the file.
  std::string name_in(int directory, Listing& listing, InodeId file);

  std::map<std::string, Listing> listings_;  // by path
  size_t names_ = 0;                         // that were added since the listings were last dropped
  uint64_t page_ = 0;
};

}  // namespace cairn
