// The rules of locked snapshots (docs/decisions/061-locked-snapshots.md). Functions of the state machine: they use log
// time, so a wrong or falsified clock ends no lock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "master/namespace/transaction.h"

namespace cairn {

// These keep anybody from using up the 65,535 snapshots for months.
inline constexpr size_t kLocksMax = 30'000;
inline constexpr size_t kLocksOfDirectoryMax = 10'000;
inline constexpr size_t kManualLocksMax = 10'000;
inline constexpr size_t kManualLocksOfDirectoryMax = 1'000;

// How a schedule or a mirror locks its snapshots.
struct LockPolicy {
  uint64_t lock_ms = 0;
  uint64_t every_ms = 0;  // between its snapshots; 0: unknown
  std::vector<KeepRule> rules;

  // One lock of `for_ms` in each period of `every_ms`, for each rule. Empty if it locks nothing.
  std::vector<KeepRule> locks() const;
};
// That of the mirror, if the directory is one. `lock_max_ms`: from the leader's configuration.
LockPolicy lock_policy(const TreeRecord& tree, uint64_t lock_max_ms);

// The locks that hold now.
class LockCounts {
 public:
  struct Count {
    size_t all = 0, manual = 0;
  };
  LockCounts(const RecordReader& records, uint64_t now_ms);

  const Count& of_cluster() const { return cluster_; }
  Count of(InodeId directory) const;
  bool is_full(InodeId directory) const {
    return cluster_.all >= kLocksMax || of(directory).all >= kLocksOfDirectoryMax;
  }
  void add_automatic(InodeId directory);

 private:
  Count cluster_;
  std::map<InodeId, Count> directories_;
};

// Locks a new snapshot of a schedule or mirror for as long as the policy's rules keep it. At a limit, it stays
// unlocked, and `cairn status` warns. `counts` is filled on first use; pass the same one throughout a command.
void lock_by_policy(Transaction& tx, uint64_t epoch, const LockPolicy& policy, std::optional<LockCounts>& counts);
// Never shortens a lock. kNoSpace at a limit.
Result<void> lock_by_hand(Transaction& tx, uint64_t epoch, uint64_t lock_ms);

// Whether the snapshot is one of those that the spans stand for.
bool contains_epoch(const Spans& spans, const SnapshotRecord& snapshot);

// kPermission, with the time that is left.
Result<void> check_unlocked(const Transaction& tx, const SnapshotRecord& snapshot);
// kPermission if the new goals survive fewer losses than the present ones, and than those of the file in a locked
// snapshot, which may share its chunks.
Result<void> check_goals_kept(const Transaction& tx, const InodeRecord& file, Goal goal, Goal cold_goal);
// Call it after a change of the schedule, or of a mirror's rules. Clusters without locks keep their format.
void note_rules_changed(const Transaction& tx, TreeRecord& tree);

}  // namespace cairn
