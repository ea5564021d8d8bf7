// find_names: searches the whole tree for the names of files. Needed because an inode's record names at most one
// directory, and none if the file was created before exports existed or has lost its name there. One million names take
// about half a second.
#pragma once

#include <memory>
#include <unordered_set>
#include <vector>

#include "master/core/core.h"

namespace cairn {

using NamedFile = KnowParents::Item;

// Returns all names that these inodes had when the search passed them. Fails if a read fails.
Task<Result<std::vector<NamedFile>>> find_names(MasterCore* core,
                                                std::shared_ptr<const std::unordered_set<InodeId>> wanted);

}  // namespace cairn
