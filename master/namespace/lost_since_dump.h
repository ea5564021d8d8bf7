// The exception to "Versions" 7 (docs/internals/protocol.md).
#pragma once

#include <algorithm>

#include "master/namespace/machine.h"

namespace cairn {

// Whether this open chunk is from an imported dump, and no chunkserver has it. It was usually deleted after the dump,
// so no session waits for it. Other chunks without a copy may return with a disk, and extend their file.
inline bool is_lost_since_dump(const Machine& machine, const ChunkRecord& chunk) {
  const auto exists = [](const ReplicaRecord& replica) {
    return replica.state == ReplicaState::kCurrent || replica.state == ReplicaState::kBad;
  };
  if (std::ranges::any_of(chunk.replicas, exists) || chunk.is_coded()) return false;
  const ClusterRecord cluster = machine.cluster();
  if (cluster.restore && !cluster.restore->finished) return false;  // another server may still report it
  return chunk.session.value < cluster.version_floor;               // later sessions have higher ids
}

}  // namespace cairn
