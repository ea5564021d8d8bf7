// Replaces a damaged index (kv/) with a new one. LevelDB can neither list nor merge a table with a damaged block, so
// the store would be lost as a whole.
//
// The new index gets each chunk whose record, extents and inline blocks can all be read. The records of segments and of
// shared blocks are calculated from these chunks. Nothing is deleted: the old index, and the blocks that only lost
// chunks may have used, go to the directory damaged-N, which the operator can remove.
//
// Blocking and slow, because it copies the whole index. For a store that is locked, but not in use.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn {

// Opens or creates a key-value store in this directory.
using OpenIndex = std::function<Result<std::unique_ptr<KvStore>>(const std::string& folder)>;

// `damaged` is the open index of the data directory `folder`, and is in `home`. If the new index cannot be built,
// both directories are unchanged.
Result<void> salvage_store(Disk& disk, const std::string& folder, const std::string& home,
                           std::unique_ptr<KvStore> damaged, const OpenIndex& open);

// Puts a new index in place, if a crash has interrupted salvage_store() after it was complete.
Result<void> finish_salvage(Disk& disk, const std::string& home);

}  // namespace cairn
