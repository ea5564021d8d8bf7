// Reads ranges of coded chunks. Each piece comes from its data part, as fast as from a copy. Only if that fails, a
// chunkserver decodes the piece from the other parts.
//
// Event-loop thread only.
#pragma once

#include "fs/client/data/replica_reader.h"

namespace cairn {

// The servers of the parts, each once.
std::vector<ReplicaAddress> servers_of_parts(const ChunkParts& parts);

// As ReplicaReader::read(), for a place with parts. `decoder`: one of its servers. Unless the place is `renewed`, a
// part that has moved is an error (chunk_has_moved()).
Task<Result<void>> read_parts(World& world, ReplicaReader& reader, ReplicaAddress decoder, ChunkPlace place,
                              uint32_t offset, uint32_t size, Payload* out, ReadKind kind);

}  // namespace cairn
