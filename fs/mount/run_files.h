// RunFiles writes and removes the run files of this process's own mount (mount_registry.h). It does so on a separate
// thread, in order, because their directory may be on a mount that waits for this one.
//
// Event-loop thread only.
#pragma once

#include <memory>

#include "common/runtime/world.h"
#include "fs/mount/mount_registry.h"

namespace cairn {

class RunFiles {
 public:
  explicit RunFiles(World& world);

  Task<Result<void>> write(MountRecord record);
  Task<void> remove(MountRecord record);

 private:
  World& world_;
  std::unique_ptr<BlockingPool> pool_;  // one thread
};

}  // namespace cairn
