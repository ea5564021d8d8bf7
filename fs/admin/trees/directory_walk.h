// Visits everything below a directory that other users may change meanwhile. Follows no symbolic link, stays on the
// mount, and needs two descriptors for a tree of any depth. Blocking.
#pragma once

#include <functional>
#include <string>

#include "common/base/result.h"

namespace cairn {

// Gets an open directory and a name in it. A directory comes after its entries. An error ends the walk.
using VisitName = std::function<Result<void>(int directory, const std::string& name, bool is_directory)>;

// kCrossDevice at another mount; kConflict if a directory has moved during the walk.
Result<void> walk_directory(int top, const VisitName& visit);

}  // namespace cairn
