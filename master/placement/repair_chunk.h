// A chunk as the plans for repair see it. Plain values.
#pragma once

#include <optional>
#include <vector>

#include "common/coding/code.h"
#include "master/redundancy/redundancy.h"

namespace cairn {

struct RepairReplica {
  ServerId server;
  ReplicaState state = ReplicaState::kCurrent;
};
struct RepairChunk {
  ChunkId chunk;
  uint64_t version = 0;
  bool open = false;  // being written by a session
  Goal goal = {};
  uint32_t bytes = 0;  // size of a copy
  std::vector<RepairReplica> replicas;
  std::optional<Code> code;  // `replicas` are then its parts, by number, and only the goal's label matters
};

// The most urgent need comes first.
enum class RepairNeed : uint8_t {
  kLastCopy,  // only one copy can be reached, and the goal is higher
  kCopies,    // fewer copies than the goal
  kMove,      // enough copies, but too many, or not where they should be
};
inline constexpr size_t kRepairNeeds = 3;

}  // namespace cairn
