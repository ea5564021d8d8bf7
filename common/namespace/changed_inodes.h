// ChangedInodes collects the masters' answers about two snapshots: the inodes that differ, and all directories above
// them. So a walk from the top finds each change without entering other directories. Pure.
//
//   while (std::optional<SnapshotChangesRequest> request = inodes.next_request())
//     inodes.add(answer_to(*request));
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// In place of the newer snapshot's epoch: the directory itself.
inline constexpr uint64_t kLiveEpoch = UINT64_MAX;

// Inodes are given as snapshot_file().
class ChangedInodes {
 public:
  ChangedInodes(uint64_t one_epoch, uint64_t other_epoch) : one_epoch_(one_epoch), other_epoch_(other_epoch) {}

  // No value: it has all answers.
  std::optional<SnapshotChangesRequest> next_request();
  void add(const SnapshotChangesReply& reply);

  const std::set<uint64_t>& changed() const { return changed_; }
  const std::unordered_set<uint64_t>& written() const { return written_; }
  const std::unordered_set<uint64_t>& above() const { return above_; }
  // If so, above() is incomplete: walk the whole tree.
  bool parents_unknown() const { return parents_unknown_; }

 private:
  uint64_t one_epoch_;
  uint64_t other_epoch_;
  std::optional<std::string> from_ = "";  // no value: the last page has arrived
  std::set<uint64_t> changed_;
  std::unordered_set<uint64_t> written_;
  std::unordered_set<uint64_t> above_;
  std::vector<uint64_t> unasked_;  // those of `above_` whose parents are still unknown
  bool parents_unknown_ = false;
};

}  // namespace cairn
