// Computes how much data a cluster can still store if each byte is kept on several servers. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// `rooms`: the free bytes of each server. Each byte is stored on `goal` servers; when too few have space left, on
// fewer, but on at least `min_copies`. Assumes that servers with more free space are filled first, as choose() does.
uint64_t storable_bytes(std::vector<uint64_t> rooms, Goal goal, uint32_t min_copies);

}  // namespace cairn
