// ReplayedCalls makes the replayer's system calls. It keeps nothing open between them, so that `umount` works.
//
// Blocking; for a process with one thread.
#pragma once

#include <string>

#include "common/runtime/owned_file.h"
#include "fs/fuse/replay/replayer.h"

namespace cairn {

class ReplayedCalls {
 public:
  struct Mount {
    std::string ticket;
    std::string path;
    uint32_t device_number = 0;
  };

  // Fails if no call can work. The failure of a single call does not count.
  Result<void> make(const Mount& mount, const ReplayCall& call);

 private:
  Result<OwnedFile> open_root(const Mount& mount);

  uint32_t own_id_ = 0;  // 0: it has no lock yet
};

}  // namespace cairn
