// The error for a cold chunk that needs new copies, for which the chunkservers have no space. Purging the trash helps
// with this kNoSpace, but not with that of the masters' log.
#pragma once

#include <string_view>

#include "common/base/error.h"

namespace cairn {

inline constexpr std::string_view kNoRoomForCopies = "too few chunkservers have free space for copies of a cold chunk";

inline Error no_room_for_copies() {
  return {ErrorCode::kNoSpace, std::string(kNoRoomForCopies)};
}
inline bool lacks_room_for_copies(const Error& error) {
  return error.code == ErrorCode::kNoSpace && error.context == kNoRoomForCopies;
}

}  // namespace cairn
