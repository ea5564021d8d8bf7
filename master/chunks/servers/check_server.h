// Compares the chunks on a chunkserver with the records, for `cairn fsck`. Changes nothing: differences are resolved
// by Comparisons, which the request can trigger.
#pragma once

#include "common/proto/messages.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

Task<Result<CheckServerReply>> check_server(ChunkRoom& room, CheckServerRequest request);

}  // namespace cairn
