// The ids that test masters use.
#pragma once

#include "common/base/ids.h"

namespace cairn {

inline constexpr ClusterId kTestCluster{0xC1};
inline constexpr MasterId kTestMaster{0xA1};

}  // namespace cairn
