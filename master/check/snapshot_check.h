// SnapshotCheck compares snapshots with the records of their directories, with the versions that they list, and with
// the clones that are filled from them (master/namespace/trees/history.h). Internal to master/check.
#pragma once

#include <map>
#include <string_view>
#include <unordered_set>

#include "master/check/counted_objects.h"
#include "master/check/findings.h"

namespace cairn {

class SnapshotCheck {
 public:
  SnapshotCheck(CountedObjects& objects, Findings& findings, TreeCounters& totals)
      : objects_(objects), findings_(findings), totals_(totals) {}

  // First pass.
  void gather(keys::Kind kind, std::string_view key, std::string_view value);
  // In the second and the third pass.
  void read(keys::Kind kind, std::string_view key, std::string_view value);
  void conclude();  // between them
  void finish();

 private:
  struct Counted {
    uint64_t kept_bytes = 0, unfilled = 0;
    uint64_t unlisted = 0, surplus = 0;  // versions that its list lacks, and those that do not belong there
  };

  const SnapshotRecord* snapshot_with(uint64_t epoch) const;
  void read_version(std::string_view key, std::string_view value);
  void read_fill(std::string_view key, std::string_view value);
  void judge_tree(InodeId directory, const TreeRecord& tree);
  void judge_snapshot(uint64_t slot, const SnapshotRecord& snapshot);

  CountedObjects& objects_;
  Findings& findings_;
  TreeCounters& totals_;
  bool concluded_ = false;
  std::unordered_set<uint64_t> passing_;  // hashes of the versions that snapshots list while they are being deleted
  TwoLists versions_;                     // the other versions; items: epoch of the snapshot, hash of the key
  std::map<uint64_t, Counted> counted_;   // by epoch; 0: versions that no snapshot shows
};

}  // namespace cairn
