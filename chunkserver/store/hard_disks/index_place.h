// Puts a store's index (kv/) where the configuration wants it: in the data directory, or on flash beside a hard disk
// (docs/decisions/045-hard-disks.md). IDENTITY names the place, so replacing that file switches to a complete copy.
//
// Blocking. For a store that is locked, but not in use.
#pragma once

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/parts/store_salvage.h"
#include "common/runtime/disk.h"

namespace cairn {

// Updates `identity.index`. An index that cannot move stays, and the log has the reason. Fails only if IDENTITY cannot
// be written, because the place is then unknown.
Result<void> place_index(Disk& disk, const StoreOptions& options, StoreIdentity& identity, const OpenIndex& open);

}  // namespace cairn
