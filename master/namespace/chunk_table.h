// Chunk records, and what is derived from them: the indexes (by server, by session, chunks that need attention), the
// counters, the census, the garbage on servers, and the references from files. Every change of a chunk record must go
// through here. Functions on a Transaction.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/ids.h"
#include "master/namespace/records.h"
#include "master/namespace/transaction.h"

namespace cairn {

inline constexpr uint64_t kFirstVersion = 1;  // of a chunk

// A value for ChunkRecord::seal_mark that no other log entry gives, not even in a copy of the cluster. Never 0.
uint64_t new_seal_mark(const LogContext& context);
// Writes a new chunk (`before` is null), or a changed one. Parts that it no longer names become garbage. Opening
// makes it warm, and sealing marks it.
void write_chunk(Transaction& tx, ChunkId id, const ChunkRecord* before, const ChunkRecord& after);
// Writes `chunk` as a new one, with the next id, the first version, and a replica on each server.
Result<ChunkGrant> grant_chunk(Transaction& tx, ChunkRecord chunk, const std::vector<ServerId>& servers);
// Removes the record. What its servers have becomes garbage (rule 10).
void remove_chunk(Transaction& tx, ChunkId id, const ChunkRecord& chunk);
// Removes the record, and leaves the data on the servers, because it may still be needed.
void forget_chunk(Transaction& tx, ChunkId id, const ChunkRecord& chunk);
// Adds a reference. The chunk becomes shared, and is never written again.
void reference_chunk(Transaction& tx, const ChunkRef& ref);
// Removes one reference of a file, and with the last one the chunk.
void unreference_chunk(Transaction& tx, const ChunkRef& ref);

// Erases the ref, and its reference to the chunk. `inode`: its counts are updated, but it is not written; null if the
// inode no longer exists.
void drop_ref(Transaction& tx, InodeId id, InodeRecord* inode, uint64_t index, const ChunkRef& ref);

// The record of a replica. `boots` is the server's present number, or 0 if the server has restarted since
// `spec.incarnation`: then the replica is unverified while the chunk is open. The server must be registered.
ReplicaRecord make_replica(const ReplicaSpec& spec, const ServerRecord& server);

// The chunk's versions up to `version` on this server may be deleted after the grace time.
void add_garbage(Transaction& tx, ServerId server, ChunkId chunk, uint64_t version);
void remove_garbage(Transaction& tx, ServerId server, ChunkId chunk);
// True if the record has a place for the copy or part `id` from this server's garbage (ReuseGarbage).
bool can_reuse(const ChunkRecord& chunk, ChunkId id, ServerId server);
// The sequence number that a complete copy or part of this sealed chunk has. 0: unknown.
uint64_t stored_sequence(const ChunkRecord& chunk);

// kConflict: the chunk is not in the state that the command expects.
Error chunk_conflict(ChunkId chunk, const char* what);

// True if the chunk needs repair according to its record, or has a pending version bump.
bool needs_attention(const ChunkRecord& chunk);
// The number of files' chunks at this level.
uint64_t& counter_of(CounterRecord& counters, Redundancy::Level level);
// Adds the chunk to the counters, or with -1 subtracts it.
void count_chunk(CounterRecord& counters, const ChunkRecord& chunk, int64_t by);

}  // namespace cairn
