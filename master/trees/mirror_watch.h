// MirrorWatch is what the leader does for mirrors: it finds expired states, and reports the lag. The leader measures
// the lag by its own clock, so it also notices a service that has died.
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

  // Sets MirrorOp::expired. kInvalid if a rule of MirrorOp::keep is.
  Result<void> find_expired(MirrorOp& op) const;
  Task<Result<std::vector<MirrorStatus>>> statuses();
  Task<void> update_metrics();

 private:
  void remove_gauges();

  MasterCore& core_;
};

}  // namespace cairn
