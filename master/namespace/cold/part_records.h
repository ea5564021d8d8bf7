// Parts as their servers see them: each is a chunk with an id of its own (common/base/part_id.h), and with a single
// replica. Reports, comparisons and garbage use such a record in place of a stored one.
#pragma once

#include <optional>

#include "common/base/part_id.h"
#include "master/namespace/transaction.h"

namespace cairn {

// The record of what servers store under `id`, given the record of whole_of(id). An unfinished part is the joiner of a
// pending version bump. Nullopt if the chunk has no such part.
std::optional<ChunkRecord> stored_as(ChunkId id, std::optional<ChunkRecord> whole);

// Queues for deletion the parts that only `before` names, and cancels the deletion of those that only `after` names. A
// null pointer means no record. Called by write_chunk().
void settle_part_garbage(Transaction& tx, ChunkId id, const ChunkRecord* before, const ChunkRecord* after);

// The part `id` in the record of its chunk, finished or not. Null unless it is on this server, and has this version
// (0: any).
ReplicaRecord* find_part(ChunkRecord& chunk, ChunkId id, ServerId server, uint64_t version);

// Makes the unfinished parts the chunk's only data. The caller takes care of the replicas.
void become_coded(ChunkRecord& chunk);
// Drops the parts, finished or not.
void become_replicated(ChunkRecord& chunk);

}  // namespace cairn
