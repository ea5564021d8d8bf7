// What masters and mounts both know about shares of free space (AskSpaceRequest).
#pragma once

#include <cstdint>

#include "common/base/units.h"

namespace cairn {

// As large as the write buffer, which limits what a mount can write in one round trip.
inline constexpr uint64_t kShareBytesMax = 256 * kMiB;

}  // namespace cairn
