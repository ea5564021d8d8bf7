// The error for requests that found all chunkservers full while space is being freed. Its code is kTooFewReplicas,
// because all clients retry that. From the detail, clients know to report ENOSPC if the space is not freed in time.
#pragma once

#include "common/base/error_detail.h"

namespace cairn {

inline Error room_is_being_freed() {
  return with_detail({ErrorCode::kTooFewReplicas, "the chunkservers are full, and space is being freed"},
                     SpaceIsBeingFreed{});
}
inline bool waits_for_room(const Error& error) {
  return detail_of<SpaceIsBeingFreed>(error) != nullptr;
}

}  // namespace cairn
