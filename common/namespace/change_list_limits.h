// The defaults and limits of lists of changes, which masters, mounts and commands share.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/base/units.h"

namespace cairn {

inline constexpr uint64_t kChangesKeptDefaultMs = uint64_t{7} * 24 * 3600 * 1000;
inline constexpr uint64_t kChangesKeptMinMs = 1000;
inline constexpr uint64_t kChangeListDefaultBytes = 32 * kMiB;
inline constexpr uint64_t kChangeListMinBytes = kMiB;  // several times the largest record
inline constexpr size_t kClosedFilesMax = 256;         // with the longest names, they fit into one command

}  // namespace cairn
