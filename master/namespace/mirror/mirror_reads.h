// The answers to requests about mirrors. Call these through Machine::read(). `now` is the leader's wall clock.
#pragma once

#include <cstdint>
#include <string>

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

Result<MirrorInfoReply> read_mirror_info(const RecordReader& records, const MirrorInfoRequest& request,
                                         ClusterId cluster, int64_t now);
// Only the end of a very long path.
std::string path_for_mirrors(const RecordReader& records, InodeId directory);

}  // namespace cairn
