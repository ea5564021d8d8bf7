// CloneFiller: has the entries of cloned directories copied (master/namespace/ops/clone_tree.cc), for a request that
// needs them, or in the background.
//
// Loop thread only.
#pragma once

#include "master/core/core.h"
#include "master/sessions/recalls.h"
#include "master/sessions/sessions.h"

namespace cairn {

class CloneFiller {
 public:
  CloneFiller(MasterCore& core, Sessions& sessions, Recalls& recalls)
      : core_(core), sessions_(sessions), recalls_(recalls) {}

  bool has_work() const { return core_.machine().counters().trees.unfilled > 0; }
  // Call this before the names of a directory are read or changed, also in a snapshot. kOverload at the deadline.
  Task<Result<void>> wait_filled(InodeId directory, TimePoint deadline);
  // Copies some entries into the directory; with 0, into any.
  Task<Result<void>> step(InodeId directory, TimePoint deadline);

 private:
  MasterCore& core_;
  Sessions& sessions_;
  Recalls& recalls_;
};

}  // namespace cairn
