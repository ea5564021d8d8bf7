// Whether chunkservers may stop now (`cairn ok-to-stop`): every chunk must stay readable and writable without them.
// A coded chunk that already lacks a part must keep a spare one. If not, it counts as unwritable. Every file and
// directory must keep enough servers for new chunks.
#pragma once

#include "common/proto/messages.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

// First asks the other chunkservers, for each page: only those that answer count. kNotFound: there is no such
// chunkserver.
Task<Result<CheckStopReply>> check_stop(ChunkRoom& room, CheckStopRequest request);

}  // namespace cairn
