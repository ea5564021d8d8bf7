// Volumes creates, expands and deletes volumes. It has no state but the directories on the mount. A volume is built
// under a temporary name, and one rename creates or deletes it. So each call can be repeated after a crash.
//
// Any thread. Blocking. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <string>

#include "fs/csi/controller/class_parameters.h"
#include "fs/csi/controller/snapshots.h"
#include "fs/csi/layout.h"
#include "fs/csi/operation_locks.h"

namespace cairn::csi_driver {

struct SizeRange {
  uint64_t least = 0, most = 0;  // bytes; 0: not given
};

struct NewVolume {
  std::string name;
  SizeRange size;
  Parameters parameters;
  std::string from_snapshot, from_volume;  // at most one
};

struct SizedVolume {
  std::string id;
  uint64_t bytes = 0;
};

class Volumes {
 public:
  Volumes(const Layout& layout, OperationLocks& locks, const Snapshots& snapshots)
      : layout_(layout), locks_(locks), snapshots_(snapshots) {}

  // kExists if the name belongs to a volume that does not match; kRange if the size is below that of the source.
  Result<SizedVolume> create(const NewVolume& wanted);
  // Returns the new size. Never shrinks a volume.
  Result<uint64_t> expand(const std::string& volume, SizeRange size);
  // Only marks the volume: the Reaper removes its files. Succeeds for an unknown or static volume.
  Result<void> remove(const std::string& volume);

 private:
  Result<VolumeContent> find_source(const NewVolume& wanted) const;
  Result<uint64_t> build(const std::string& volume, const NewVolume& wanted, const ClassParameters& parameters);

  const Layout& layout_;
  OperationLocks& locks_;
  const Snapshots& snapshots_;
};

}  // namespace cairn::csi_driver
