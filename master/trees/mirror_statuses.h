// The lag and the warning of each mirror, and the states that former mirrors keep, for `cairn status`. Call this
// through Machine::read().
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// Both ends of all mirrors. Those with trouble come first, because a long list is cut. `now` is the leader's wall
// clock, and `leader` its address, for the commands in warnings.
std::vector<MirrorStatus> read_mirror_statuses(const RecordReader& records, ClusterId cluster, int64_t now,
                                               const std::string& leader);
// The directories whose leftover states keep the most data.
std::vector<LeftoverStates> read_leftover_states(const RecordReader& records, uint64_t log_time_ms);

}  // namespace cairn
