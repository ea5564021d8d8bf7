// The precision of access times, which mounts and masters must agree on. Pure.
#pragma once

#include "common/proto/messages.h"

namespace cairn {

inline constexpr FileTime kAccessTimeDay = FileTime{24} * 60 * 60 * 1'000'000'000;

// Whether other mounts must learn that an access time has changed. They do once per calendar day, so that many small
// steps cannot leave them behind by more than a day.
constexpr bool is_later_day(FileTime time, FileTime than) {
  return time / kAccessTimeDay > than / kAccessTimeDay;
}

}  // namespace cairn
