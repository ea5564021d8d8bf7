// Removes a chunkserver that is lost for good. First checks which data would be lost with it.
#pragma once

#include "common/proto/messages.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

Task<Result<RemoveServerReply>> remove_server(ChunkRoom& room, RemoveServerRequest request);

}  // namespace cairn
