// The apply level of this release, for programs without a log. Masters use kApplyLevel, which is the same number.
#pragma once

#include <cstdint>

namespace cairn {

inline constexpr uint8_t kReleaseLevel = 13;

}  // namespace cairn
