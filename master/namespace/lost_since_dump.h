// Chunks that no chunkserver had at a recovery of the metadata. They are the exception to "Versions" 7
// (docs/internals/protocol.md).
#pragma once

#include <algorithm>

#include "common/base/units.h"
#include "master/namespace/machine.h"
#include "master/namespace/record_reader.h"

namespace cairn {

inline bool has_any_copy(const ChunkRecord& chunk) {
  return std::ranges::any_of(chunk.replicas, [](const ReplicaRecord& replica) {
    return replica.state == ReplicaState::kCurrent || replica.state == ReplicaState::kBad;
  });
}

// Whether a complete replica with this version becomes the chunk, although the recovery has finished. It never replaces
// data that mounts can read, or have written since: their versions are above the floor. `level`: CounterRecord::level.
inline bool takes_late_replica(const ClusterRecord& cluster, uint8_t level, const ChunkRecord& chunk,
                               uint64_t version) {
  if (cluster.restore && !cluster.restore->finished) return false;
  if (chunk.refs == 0 || has_any_copy(chunk) || chunk.redundancy().is_readable()) return false;
  if (chunk.state == ChunkState::kOpen && chunk.session.value > cluster.version_floor) return false;
  if (version > chunk.version) return version < cluster.version_floor;
  // After the acceptance, MoveReplicas and ReuseGarbage take such a replica. But for an open chunk, they would wait for
  // the replicas that the dump names, which may have been deleted since.
  const bool is_in_time = cluster.restore || (level >= kFirstStoredLevel && chunk.state == ChunkState::kOpen);
  return version == chunk.version && is_in_time && !chunk.is_coded() && !chunk.pending;
}

// Whether this open chunk is from an imported dump, and no chunkserver has it. It was usually deleted after the dump,
// so no session waits for it. Other chunks without a copy may return with a disk, and extend their file.
inline bool is_lost_since_dump(const Machine& machine, const ChunkRecord& chunk) {
  if (has_any_copy(chunk) || chunk.is_coded()) return false;
  const ClusterRecord cluster = machine.cluster();
  if (cluster.restore && !cluster.restore->finished) return false;  // another server may still report it
  return chunk.session.value < cluster.version_floor;               // later sessions have higher ids
}

// Whether the recovery of a chunk that was open in an imported dump can still extend the file (see recover_ref()).
inline bool may_grow_from_dump(const RecordReader& records, InodeId id, uint64_t version_floor) {
  const std::optional<InodeRecord> inode = records.inode(id);
  if (!inode || !inode->attributes.writer_ahead) return false;
  const uint64_t index = inode->attributes.size / kChunkSizeBytes;
  const std::optional<ChunkRef> ref = records.ref(id, index);
  if (!ref || !alive(*inode, index, *ref) || ref->limit <= inode->attributes.size % kChunkSizeBytes) return false;
  const std::optional<ChunkRecord> chunk = records.chunk(ref->chunk);
  return chunk && chunk->state == ChunkState::kOpen && chunk->session.value < version_floor;
}

}  // namespace cairn
