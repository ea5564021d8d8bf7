// The limit on StatusReply::mirrors, which masters and commands share.
#pragma once

#include <cstddef>

namespace cairn {

// The reply has those with trouble first, and leaves out the rest.
inline constexpr size_t kMirrorStatusesMax = 200;

}  // namespace cairn
