// LeaderHint: the leader, as a master that does not lead knows it. It arrives with kNotLeader
// (other_master_leads()).
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/runtime/transport.h"

namespace cairn {

struct LeaderHint {
  MasterId master;
  Address address;
  uint64_t term = 0;
};

// None if the error names no leader, or an invalid one.
std::optional<LeaderHint> leader_hint(const Error& error);

}  // namespace cairn
