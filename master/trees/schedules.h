// Schedules: makes the snapshots that are due, and deletes those that no rule keeps. The schedules and their last times
// are in the state, so a new leader goes on with them. All directories that are due share one freeze. If a
// mount delays that, they continue in ever smaller groups.
//
// Loop thread only.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/trees/locks/snapshot_locks.h"
#include "master/trees/snapshot_gate.h"
#include "master/trees/snapshot_readers.h"

namespace cairn {

class Schedules {
 public:
  Schedules(MasterCore& core, SnapshotGate& gate, SnapshotReaders& readers, const SnapshotLocks& locks)
      : core_(core),
        gate_(gate),
        readers_(readers),
        locks_(locks),
        tasks_(core.world().executor(), core.world().clock()) {}

  // Starts the work that is due now. Call it every second.
  void start_due();
  // Why the last attempt for a directory has failed.
  struct Failure {
    std::string reason;
    TimePoint retry_at;
  };
  const std::map<InodeId, Failure>& failures() const { return failures_; }

 private:
  struct Mirror {
    InodeId top;
    std::optional<int64_t> since;  // as in MirrorRecord
  };
  struct Due {
    InodeId directory;
    bool snapshot = false;
    std::vector<uint64_t> expired = {};  // epochs
  };
  std::vector<uint64_t> expired_in(const RecordReader& records, const TreeRecord& tree) const;
  std::vector<Due> find_due(const RecordReader& records) const;
  void start(std::vector<Due> group);
  Task<void> note_if_resting(InodeId directory);
  Task<void> work_on(std::vector<Due> group);
  Task<Result<MutationReply>> make(std::vector<InodeId> directories, Duration limit);
  Task<Result<void>> thin(std::vector<Due> group, Duration limit);
  void note_outcome(const std::vector<InodeId>& directories, const Result<MutationReply>& reply);
  void failed(InodeId directory, const Error& error);

  MasterCore& core_;
  SnapshotGate& gate_;
  SnapshotReaders& readers_;
  const SnapshotLocks& locks_;
  std::map<InodeId, Failure> failures_;
  std::set<InodeId> running_;  // the directories of all groups
  // Directories in mirrors. They are always due, and would otherwise take the turns of all others.
  std::map<InodeId, Mirror> resting_;
  TaskGroup tasks_;
};

}  // namespace cairn
