// Settings belong to a directory, not to its path. This finds the paths at which a mirror's round has put another
// directory, and the settings that they have lost that way. Call it through Machine::read().
#pragma once

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// One page for MirrorInfoRequest::replaced_since. It lacks the directories that were removed already.
Result<MirrorInfoReply> read_replaced_directories(const RecordReader& records, const MirrorInfoRequest& request);

}  // namespace cairn
