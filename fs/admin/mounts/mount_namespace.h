// `mount -N`: mounts in another mount namespace, such as a container's. The container needs no part of Cairn.
#pragma once

#include <functional>
#include <string>

#include "common/base/result.h"

namespace cairn {

// `name` is the file of a namespace, or the id of a process in it. `mount` mounts on a directory in this namespace, and
// returns an exit status. The mount then moves to `mountpoint` in the other namespace. Returns that status, or an
// error.
//
// Root only. The process must have no threads, and stays in the other namespace.
Result<int> mount_in_namespace(const std::string& name, const std::string& mountpoint,
                               const std::function<int(const std::string&)>& mount);

}  // namespace cairn
