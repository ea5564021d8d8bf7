// Carries out a RepairStep for one part of a coded chunk: orders the copy or the build, then logs the part's new place.
// The log compares the chunk's version, so an outdated step does no harm.
//
// Event-loop thread only.
#pragma once

#include "master/chunks/garbage.h"
#include "master/chunks/writing/raises.h"
#include "master/placement/repair_plan.h"

namespace cairn {

// The chunk must be in ChunkRoom::running. `pace`: bytes per second that the target may read; 0: no limit.
Task<Result<void>> place_part(ChunkRoom& room, Raises& raises, Garbage& garbage, RepairStep step, uint64_t pace);

}  // namespace cairn
