#include "master/chunks/compare/replica_verdict.h"

#include <algorithm>

#include "common/base/part_id.h"
#include "master/chunks/compare/sequences.h"

namespace cairn {

namespace {
// A higher version is harmless only if these masters have begun it, because nothing was written under it then. The
// masters before a recovery of the metadata may have finished theirs.
bool is_too_new(const ReplicaFacts& facts) {
  const ReplicaStatus& status = facts.status;
  const ChunkRecord& chunk = *facts.chunk;
  if (is_part(status.chunk) || chunk.refs == 0 || status.version <= chunk.version) return false;
  return status.version > chunk.highest_version || status.version < facts.version_floor;
}

// The record does not name the server. Only this function gives verdicts that delete.
ReplicaVerdict judge_unnamed_replica(const ReplicaFacts& facts) {
  const ReplicaStatus& status = facts.status;
  const ChunkRecord* chunk = facts.chunk;
  if (whole_of(status.chunk) >= facts.next_chunk) return ReplicaVerdict::kKeep;
  if (is_part(status.chunk) && (!chunk || status.version < chunk->version)) return ReplicaVerdict::kOldPart;
  // The chunk adopts this replica if it loses its last copy, but never adopts garbage.
  if (chunk && is_too_new(facts) && chunk->redundancy().is_under_minimum()) return ReplicaVerdict::kKeep;
  // Without an intact replica, a version bump needs GarbageReuse to find this copy. Nothing is deleted before that.
  if (chunk && !is_part(status.chunk) && !chunk->is_coded() && !chunk->redundancy().is_readable())
    return ReplicaVerdict::kGarbage;
  if (chunk && chunk->pending) return ReplicaVerdict::kKeep;  // the server may be joining
  return ReplicaVerdict::kGarbage;
}
}  // namespace

ReplicaVerdict judge_replica(const ReplicaFacts& facts) {
  const ReplicaRecord* named = facts.chunk ? facts.chunk->replica_on(facts.server) : nullptr;
  // Recovered records may be too old, so nothing is deleted before an administrator accepts them.
  if (facts.restore && (!facts.restore->finished || !named)) return ReplicaVerdict::kKeep;
  if (moved_from(facts)) return ReplicaVerdict::kMoved;
  if (!named) return judge_unnamed_replica(facts);
  if (is_too_new(facts)) return ReplicaVerdict::kTooNew;
  if (named->state != ReplicaState::kCurrent) return ReplicaVerdict::kKeep;
  if (facts.status.version < facts.chunk->version) return ReplicaVerdict::kCheckVersion;
  if (may_be_outdated(facts.status, *facts.chunk, !facts.is_routine)) return ReplicaVerdict::kCheckWrites;
  return ReplicaVerdict::kKeep;
}

ServerId moved_from(const ReplicaFacts& facts) {
  if (!facts.chunk) return {};
  const ReplicaStatus& status = facts.status;
  const ChunkRecord& chunk = *facts.chunk;
  const uint64_t newest = chunk.pending ? chunk.pending->version : chunk.version;
  if (status.version < chunk.version || status.version > newest || is_too_new(facts)) return {};
  if (!status.complete || status.sequence < chunk.sequence) return {};
  if (chunk.pending && is_part(status.chunk)) return {};
  if (const ReplicaRecord* named = chunk.replica_on(facts.server))
    return named->state == ReplicaState::kMissing ? facts.server : ServerId();
  if (chunk.pending && std::ranges::count(chunk.pending->joiners, facts.server) > 0) return {};
  const auto former = std::ranges::find_first_of(chunk.replicas, facts.formerly, {}, &ReplicaRecord::server);
  return former == chunk.replicas.end() ? ServerId() : former->server;
}

RestoredVerdict judge_restored_replica(const ReplicaFacts& facts) {
  const ChunkRecord* chunk = facts.chunk;
  if (!chunk) return RestoredVerdict::kUnknown;
  const bool was_only_granted = chunk->refs == 0 && chunk->session < facts.restore->session;
  if (was_only_granted) return RestoredVerdict::kUnknown;
  const ReplicaRecord* named = chunk->replica_on(facts.server);
  if (!named) return chunk->pending ? RestoredVerdict::kDiffers : RestoredVerdict::kUnnamed;
  const bool is_as_recorded = named->state == ReplicaState::kCurrent && facts.status.version == chunk->version;
  return is_as_recorded ? RestoredVerdict::kAsRecorded : RestoredVerdict::kDiffers;
}

}  // namespace cairn
