// The judge of a mirror: describes a tree by an ordinary walk, and shares no code with the mirror.
#pragma once

#include <map>
#include <string>

#include "fs/client/file_system.h"

namespace cairn::mirror {

// For each path, everything that a mirror must keep.
using TreePicture = std::map<std::string, std::string>;

Task<Result<TreePicture>> picture_of(FileSystem& fs, InodeId top);
// The first path that differs, with both descriptions. Empty: none does.
std::string first_difference(const TreePicture& one, const TreePicture& other);

}  // namespace cairn::mirror
