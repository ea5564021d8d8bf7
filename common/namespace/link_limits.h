// A limit on hard links that masters and mounts share.
#pragma once

#include <cstddef>

namespace cairn {

// The masters know the directories of this many names of a file. Only these names count for the quotas of trees.
inline constexpr size_t kNamePlacesMax = 1024;

}  // namespace cairn
