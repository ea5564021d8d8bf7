// The settings of a mount's disk cache, and the results of filling it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn {

inline constexpr uint64_t kDiskCacheBytesMin = 16 * kMiB;
inline constexpr uint64_t kDiskCacheBytesMax = 256 * 1024 * kGiB;  // a million segments

struct DiskCacheOptions {
  std::string folder;  // empty: no cache
  uint64_t bytes = 10 * kGiB;
  // Runs on a pool, and returns the path to use instead of `folder`. Null: `folder` is created and used as it is.
  std::function<Result<std::string>()> prepare = nullptr;
};

// Part of the interface between commands and mounts: the numbers never change.
enum class Warmed : uint32_t {
  kPresent = 0,  // the block was cached already, or is a hole
  kFetched = 1,
  kFull = 2,      // the cache has only blocks that were used since the warming began
  kChanging = 3,  // the file is being written
  kNoCache = 4,   // the mount has no cache_dir
  kFailing = 5,   // the cache's disk fails or is slow, or another mount uses the directory
};

}  // namespace cairn
