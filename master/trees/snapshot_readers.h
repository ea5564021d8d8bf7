// SnapshotReaders knows which snapshots the clients are reading, and spares a few of them from expiry. This is not
// part of the log: a new leader has heard of all readers when the sessions have reported, for which SnapshotGate waits.
//
// Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/clock.h"

namespace cairn {

class SnapshotReaders {
 public:
  void hear(const std::vector<SnapshotRead>& reads, TimePoint now);
  void forget_idle(TimePoint now);
  // Removes the snapshots that must stay from `expired`, which has all epochs of one directory that `rules` do not
  // keep.
  void spare(std::vector<uint64_t>& expired, const std::vector<KeepRule>& rules, TimePoint now);

 private:
  struct Reading {
    TimePoint last;
    std::optional<TimePoint> expired_at = {};
  };
  std::map<uint64_t, Reading> readings_;  // by slot
};

}  // namespace cairn
