// Checks that the index of a data directory, its key-value store kv/, is the one that the directory was last used with.
// Only the index knows which blocks in log/ contain data. A store that started with an empty or older one would delete
// the rest. So the number of starts is in the index, and also in the file STARTS beside it.
//
// Blocking. Errors are kCorrupt with the remedy, or those of the disk.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"
#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn {

// In these functions, `home` is the directory that contains kv/: index_home() of the data directory `folder`.
Result<bool> has_index(Disk& disk, const std::string& home);

// Fails if the directory was in use, and kv/ is missing or empty. Call it before opening the index, which would create
// one.
Result<void> check_index_exists(Disk& disk, const std::string& folder, const std::string& home);

// Fails if the directory was in use, and the open index has no records, is older, or is elsewhere and newer.
// Otherwise adds this start to `batch`, and returns its number.
Result<uint64_t> count_start(Disk& disk, const std::string& folder, const std::string& home, const KvStore& kv,
                             WriteBatch& batch);
// Call it when that batch is durable.
Result<void> save_starts(Disk& disk, const std::string& folder, uint64_t starts);

// The number of starts that this index has seen.
Result<uint64_t> starts_of(const KvStore& kv);
// For an index that is built again: makes it as new as the directory.
Result<void> take_over_starts(Disk& disk, const std::string& folder, WriteBatch& batch);

}  // namespace cairn
