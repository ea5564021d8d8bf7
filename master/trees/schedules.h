// Schedules: makes the snapshots that are due, and deletes those that no rule keeps. The schedules and their last times
// are in the state, so a new leader goes on with them. All directories that are due share one freeze.
//
// Loop thread only.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "master/trees/snapshot_gate.h"

namespace cairn {

class Schedules {
 public:
  Schedules(MasterCore& core, SnapshotGate& gate) : core_(core), gate_(gate) {}

  // Does what is due now. Call it every second.
  Task<void> run();
  // Why the last attempt for a directory has failed.
  struct Failure {
    std::string reason;
    TimePoint retry_at;
  };
  const std::map<InodeId, Failure>& failures() const { return failures_; }

 private:
  struct Due {
    std::vector<InodeId> to_snapshot, to_thin;
    std::vector<uint64_t> expired;  // epochs
  };
  Due find_due(const RecordReader& records) const;
  Task<Result<MutationReply>> make(std::vector<InodeId> directories);
  void failed(InodeId directory, const Error& error);

  MasterCore& core_;
  SnapshotGate& gate_;
  std::map<InodeId, Failure> failures_;
};

}  // namespace cairn
