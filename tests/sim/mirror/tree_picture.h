// The judge of a mirror: describes a tree by an ordinary walk, and shares no code with the mirror.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "fs/client/file_system.h"

namespace cairn::mirror {

// For each path, everything that a mirror must keep.
using TreePicture = std::map<std::string, std::string>;

// With `marks_lost`, it does not read files with a chunk that the masters know to be lost.
Task<Result<TreePicture>> picture_of(FileSystem& fs, InodeId top, bool marks_lost = false);
std::vector<std::string> lost_files(const TreePicture& picture);
// The first path that differs, with both descriptions. Empty: none does.
std::string first_difference(const TreePicture& one, const TreePicture& other);

}  // namespace cairn::mirror
