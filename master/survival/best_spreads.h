// How far apart the masters would place a new chunk. This asks the rules of placement, so it says what is
// possible, never what the stored data survives. Pure.
#pragma once

#include <cstdint>

#include "master/placement/cluster_view.h"
#include "master/redundancy/spread.h"
#include "master/survival/loss_layout.h"

namespace cairn {

// Which chunkservers get the chunk. Those that are being drained never do.
enum class Takers : uint8_t {
  kAll,          // as if all were up, and had free space
  kUp,           // those that are up and not in maintenance, as if they had free space
  kWithRoom,     // of these, only those with free space
  kWithToSpare,  // of these, only those with enough space for a move that is not urgent
};

// `leaving`: a chunkserver that gets nothing. All zero if there is no placement.
Spread best_spread(const ClusterView& view, const LossLayout& layout, Goal goal, Takers takers, ServerId leaving = {});

}  // namespace cairn
