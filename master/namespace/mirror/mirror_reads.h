// The answers to requests about mirrors. Call these through Machine::read(). `now` is the leader's wall clock.
#pragma once

#include <cstdint>
#include <vector>

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

Result<MirrorInfoReply> read_mirror_info(const RecordReader& records, const MirrorInfoRequest& request,
                                         ClusterId cluster, int64_t now);
// Both ends of all mirrors. Those with trouble come first, because a long list is cut.
std::vector<MirrorStatus> read_mirror_statuses(const RecordReader& records, int64_t now);

}  // namespace cairn
