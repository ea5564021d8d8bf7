// SavedMaster: an earlier state of a master's disk, for the random faults of the simulations.
#pragma once

#include <optional>
#include <vector>

#include "master/consensus/engine.h"
#include "tests/support/saved_folder.h"

namespace cairn {

struct SavedMaster {
  // Nothing while the master's group is changing.
  static std::optional<SavedMaster> take(size_t number, Disk& disk, const ReplicatedLog& log, size_t masters) {
    std::vector<MasterId> voters = voters_of(log);
    if (voters.size() != masters) return std::nullopt;
    return SavedMaster{.number = number, .voters = std::move(voters), .folder = SavedFolder(disk, "/master")};
  }
  // A state from before a change of the group is not survived.
  bool fits(const ReplicatedLog& leader) const { return voters == voters_of(leader); }

  static std::vector<MasterId> voters_of(const ReplicatedLog& log) {
    std::vector<MasterId> ids;
    for (const GroupMember& member : log.members()) {
      if (member.role == GroupRole::kVoter) ids.push_back(member.master);
    }
    return ids;
  }

  size_t number = 0;
  std::vector<MasterId> voters;
  SavedFolder folder;
};

}  // namespace cairn
