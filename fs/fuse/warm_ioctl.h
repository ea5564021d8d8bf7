// The ioctl with which `cairn warm` puts one block of an open file into its mount's disk cache.
#pragma once

#include <cstdint>
#include <sys/ioctl.h>

#include "fs/client/cache/cache_options.h"

namespace cairn {

struct WarmIoctl {
  uint64_t offset = 0;   // in the block of 1 MiB
  int64_t began_ns = 0;  // by the wall clock: blocks that were used since then stay
  Warmed result = Warmed::kPresent;
  uint32_t unused = 0;
};

inline constexpr unsigned kWarmIoctl = _IOWR('C', 0xa2, WarmIoctl);

}  // namespace cairn
