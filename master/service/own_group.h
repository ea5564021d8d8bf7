// What a master asks the other masters about its own place in their group: to join it without an administrator
// (master.group), and for /ready. Loop thread only.
#pragma once

#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/world.h"

namespace cairn {

struct OwnMaster {
  std::string address;  // as the others know it
  std::string program;
};

// The master at this address has a second to answer.
Task<Result<MasterStatusReply>> ask_status(World& world, std::string address, std::string program);

// kInvalid unless all are addresses, and `own` is one of them.
Result<void> check_group(const std::vector<std::string>& group, const std::string& own);

// One attempt to become a voter of the group. Returns true if this master must create the cluster instead: it is the
// first one, and all others have answered that they have no data. An error says what it is waiting for.
Task<Result<bool>> enter_group(World& world, OwnMaster self, std::vector<std::string> group);

// Succeeds if the follower with this status is a voter that has nearly all of its leader's log, and keeps up with it.
Task<Result<void>> check_caught_up(World& world, MasterStatusReply self);

}  // namespace cairn
