// The losses that a chunk must survive in a calm cluster, by docs/health.md. Pure, and shares no code with placement.
#pragma once

#include <span>

#include "common/proto/warnings.h"
#include "tests/sim/survival/ground_truth.h"

namespace cairn::survival {

// `takers`: the data directories of all chunkservers that take chunks.
int promised_losses(Goal goal, Unit unit, std::span<const Place> takers);
// Whether these can store all copies or parts, and parts can survive each kind of domain that copies survive.
bool needs_no_warning(Goal goal, std::span<const Place> takers);
// Then the chunkservers of the first machine do not count as machines yet, and lost parts have no place.
bool is_second_machine_drained(std::span<const Place> places, std::span<const Place> takers);
// The warnings that no repair can end in this layout. `min_copies`: the highest that writers may need.
std::set<WarningCode> explained_warnings(std::span<const PlacedChunk> chunks, std::span<const Place> places,
                                         std::span<const Place> takers, size_t min_copies);

}  // namespace cairn::survival
