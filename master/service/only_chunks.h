// Finds the chunks of small files for a lookup or a listing, so that a mount can read these files without asking for
// their layouts. Event-loop thread only.
#pragma once

#include <map>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/task.h"
#include "master/access/client_rights.h"
#include "master/chunks/chunks.h"
#include "master/core/core.h"

namespace cairn {

struct OnlyChunksParts {
  MasterCore& core;
  Chunks& chunks;
  ClientRights& rights;
};

// Whether all of the file's data is in its first chunk.
bool has_one_chunk(const Attributes& attributes);

// The locations of the first chunks of `files`. It leaves out open chunks, those beyond the room in one answer, and all
// after an error. `client`: null if it has no restrictions. The result is valid only with leases that were granted for
// a mark from before this call.
Task<std::map<InodeId, ChunkLocation>> find_only_chunks(OnlyChunksParts parts, ClientRights::ClientRef client,
                                                        SessionId session, std::vector<InodeId> files);

}  // namespace cairn
