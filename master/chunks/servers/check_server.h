// Compares the chunks on a chunkserver with the records, for `cairn fsck`. Changes nothing: differences are resolved
// by Comparisons, which the request can trigger.
#pragma once

#include "common/proto/messages.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/servers/refused_servers.h"

namespace cairn {

// kStale: the server has files or changes that the masters do not know.
Task<Result<CheckServerReply>> check_server(ChunkRoom& room, const RefusedServers& refused, CheckServerRequest request);

}  // namespace cairn
