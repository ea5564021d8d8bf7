// MirrorWatch reports the lag of mirrors. The leader measures it by its own clock, so it also notices a service that
// has died.
//
// Loop thread only.
#pragma once

#include <vector>

#include "master/core/core.h"

namespace cairn {

class MirrorWatch {
 public:
  explicit MirrorWatch(MasterCore& core) : core_(core) {}
  ~MirrorWatch() { remove_gauges(); }
  MirrorWatch(const MirrorWatch&) = delete;
  MirrorWatch& operator=(const MirrorWatch&) = delete;

  Task<Result<std::vector<MirrorStatus>>> statuses();
  // Empty if they cannot be read.
  Task<std::vector<LeftoverStates>> leftover_states();
  Task<void> update_metrics();

 private:
  void remove_gauges();

  MasterCore& core_;
};

}  // namespace cairn
