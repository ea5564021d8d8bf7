// Gives the simulator's key-value store, which has no tables, the behavior of LevelDbStore with a damaged block:
//  - Reading one of the block's records fails with kCorrupt, until the record is written again.
//  - A scan fails when it reaches the block's range of keys, and so does a checkpoint.
//  - All writes fail once a merge has met the block: after some more writes, or after the next start.
// The damage is a file in the store's directory, so it lasts until the directory is replaced.
//
// One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn {

// An OpenKv. It is a MemoryStore until damage_block() is called.
Result<std::unique_ptr<KvStore>> open_damageable_store(Disk& disk, const std::string& folder);

// These two are for a store that is open on this disk.
std::vector<std::string> keys_in_store(Disk& disk);
// Damages up to `records` records from the key `from` on. Returns false if there are none.
bool damage_block(Disk& disk, std::string_view from, size_t records, uint64_t writes_before_merge = UINT64_MAX);

// Whether the store in this directory has a damaged block.
bool has_damaged_block(Disk& disk, const std::string& folder);
// Checkpoints of a real master share their tables with its state.
void damage_checkpoints(Disk& disk, const std::string& master_folder);

}  // namespace cairn
