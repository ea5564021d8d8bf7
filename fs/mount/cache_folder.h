// CacheFolder: the private directory of a mount's disk cache, inside the one that the user has named. Other users can
// neither read the cache, nor put their own directory in its place.
//
// Blocking; for one thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "common/base/result.h"
#include "common/runtime/owned_file.h"

namespace cairn {

class CacheFolder {
 public:
  explicit CacheFolder(std::string parent) : parent_(std::move(parent)) {}

  // Creates the directory if necessary. Returns a path that leads to it while this object exists, whatever is renamed.
  Result<std::string> open();

 private:
  const std::string parent_;
  std::map<std::pair<uint64_t, uint64_t>, OwnedFile> opened_;  // by device and inode
};

// Refuses a cache that would be stored on the mount itself.
Result<void> check_cache_place(const std::string& parent, const std::string& mountpoint);

}  // namespace cairn
