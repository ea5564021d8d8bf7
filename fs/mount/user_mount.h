// Checks whether an ordinary user can mount. fusermount3 would refuse, too, but these errors also name the remedy.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn {

// Whether fuse.conf(5) permits ordinary users to mount with allow_other.
bool allows_allow_other(std::string_view fuse_conf);

// `mountpoint` must be an existing directory. Root may always mount.
Result<void> check_user_mount(const std::string& mountpoint, bool allow_other);

}  // namespace cairn
