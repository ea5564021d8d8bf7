// Adds and removes masters, and changes the leader.
#pragma once

#include <string>
#include <vector>

#include "fs/admin/cluster/master_group.h"
#include "fs/admin/progress.h"

namespace cairn {

// Finds a member by its address or the first digits of its id. Otherwise kInvalid; kUnavailable if none is known.
Result<MasterId> find_master(const SeenGroup& group, const std::string& text);
// The master that can lead best after the current leader. Zero: there is none.
MasterId best_successor(const SeenGroup& group);

// Adds a master that was started with --join, and waits until it is a voter.
Task<Result<MasterId>> add_master(RealWorld& world, std::vector<Address> masters, Address address, ReportStep report);
Task<Result<void>> remove_master(RealWorld& world, std::vector<Address> masters, MasterId master);
// Returns the new leader. Name one if possible: the request is repeated at the new leader if its answer is lost. If it
// named no master, the new leader would hand over again, perhaps to the old one.
Task<Result<MasterId>> transfer_leadership(RealWorld& world, std::vector<Address> masters, MasterId to);

}  // namespace cairn
