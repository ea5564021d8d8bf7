// Finds outdated replicas by their sequence numbers (docs/internals/protocol.md, "Versions" 16). A replica is outdated
// if it has the chunk's version, but lacks writes that it has confirmed: its disk has returned to an earlier state.
//
// Event-loop thread only. The ChunkRoom must outlive the tasks.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "master/chunks/chunk_room.h"

namespace cairn {

// False if this status and the record show that the replica is not outdated, or if the version decides. An open chunk
// may have writes that its record does not know, so it is compared if `with_open` is set.
bool may_be_outdated(const ReplicaStatus& status, const ChunkRecord& chunk, bool with_open);
// True if the record is not enough to choose a replica for copying or deleting: it has no sequence number, or a server
// is still being compared.
bool needs_comparing(const ChunkRoom& room, const ChunkRecord& chunk);

// Whether the replica on `server` may be the only one in the recovery of an open chunk ("Versions" 7). kTooFewReplicas
// if its disk may have returned to an earlier state, and another replica could show that.
Result<void> check_decides_alone(const ChunkRoom& room, ChunkId id, const ChunkRecord& chunk, ServerId server);

struct ComparedReplicas {
  std::map<ServerId, std::vector<MarkReplicas::Item>> outdated;
  // Sealed chunks whose records have no sequence number or too low a one, with the highest one of their replicas.
  std::vector<NoteSequences::Item> learned;
  // Open chunks of which one replica lacks writes that all others have on disk, up to this number. It is outdated, or
  // the writer has yet to send them again.
  std::vector<NoteSequences::Item> uneven;
  bool lacks_answers = false;  // a sealed chunk without a sequence number had too few answers to compare
  ServerId silent;             // a server that counts as up, and has not answered
};
// Asks all replicas of these chunks, and changes nothing. The records may be old. Servers that are down or do not
// answer are skipped.
Task<Result<ComparedReplicas>> compare_replicas(ChunkRoom* room, std::vector<ChunkEntry> chunks);
// Logs the learned numbers, and marks the outdated replicas as missing. Repair then replaces them.
Task<Result<void>> record_comparison(ChunkRoom* room, const ComparedReplicas* compared);

// Both steps for one chunk. Returns the sequence number that a source must have, or kConflict if a replica was
// outdated: then the record has changed. kUnavailable if the number is unknown because a running server is silent.
Task<Result<uint64_t>> check_replicas(ChunkRoom* room, ChunkEntry entry);
// Asks the servers of a sealed chunk, except `leaving`. kUnavailable if they confirm fewer complete copies than its
// goal.
Task<Result<void>> confirm_other_copies(ChunkRoom* room, ChunkEntry entry, ServerId leaving);
// Like check_replicas(), after a replica has refused a read because it lacks writes.
Task<void> check_refusing_replica(ChunkRoom* room, ChunkId chunk);

}  // namespace cairn
