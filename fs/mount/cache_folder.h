// CacheFolder: the private directory of a mount's disk cache, inside the one that the user has named. Other users can
// neither read the cache, nor put their own directory in its place.
//
// Blocking; for one thread at a time. That thread may hang with the cache's disk, so nothing may wait for it.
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
  // `mountpoint` must be canonical.
  CacheFolder(std::string parent, std::string mountpoint, std::string fstab = "/etc/fstab")
      : parent_(std::move(parent)), mountpoint_(std::move(mountpoint)), fstab_(std::move(fstab)) {}

  // Creates the directory if necessary. Returns a path that leads to it while this object exists, whatever is renamed.
  // kInvalid if it is on the mount itself, also through a symbolic link or a bind mount.
  // kNotFound while its disk in fstab is not mounted: the data would go to another disk, perhaps an unencrypted one.
  Result<std::string> open();

 private:
  const std::string parent_;
  const std::string mountpoint_;
  const std::string fstab_;
  bool is_on_mount_ = false;  // it is not checked again, because that would keep the mount busy
  std::map<std::pair<uint64_t, uint64_t>, OwnedFile> opened_;  // by device and inode
};

// Refuses a cache whose path is below the mountpoint. Accesses neither of them, because both may hang.
Result<void> check_cache_place(const std::string& parent, const std::string& mountpoint);

}  // namespace cairn
