// The sessions and inodes that the tests of leases use.
#pragma once

#include "common/base/ids.h"

namespace cairn {

inline constexpr SessionId kAnna{1}, kBert{2}, kCora{3};
inline constexpr InodeId kDirectory{7}, kFile{11}, kOther{12};

}  // namespace cairn
