// Computes how much data a cluster can still store if each byte is kept on several servers. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "common/proto/messages.h"
#include "master/placement/domain.h"

namespace cairn {

struct PlacedRoom {
  const Domain* domain = nullptr;  // of the server; never null
  uint64_t bytes = 0;              // free
};

// Each byte is stored on `goal` servers; when too few have space left, on fewer, but on at least `min_copies`. Follows
// choose(): the copies go to different domains and machines while enough of these have space, even if that fills a
// small domain first. Otherwise, assumes that servers with more free space are filled first.
uint64_t storable_bytes(std::vector<PlacedRoom> servers, Goal goal, uint32_t min_copies);

}  // namespace cairn
