// Brings a metadata dump up to date with backups of the log (master/core/log_backup.h). Blocking.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"

namespace cairn {

struct Replay {
  std::string dump;               // path of the file, which is replaced
  std::vector<std::string> logs;  // paths of verified files, the oldest first
  std::string scratch;            // an existing directory
  OpenKv open_kv = nullptr;       // null: LevelDB
};

struct Replayed {
  uint32_t logs = 0;
  // The time of the newest log that could not be applied although it is newer than the result; 0: none.
  int64_t missed_ns = 0;
};

// Applies each log that has the last entry of the state so far. Others belong to another history, or follow a gap.
// Stops at an entry that cannot be applied. After an error the dump is unchanged.
Result<Replayed> replay_logs(Disk& disk, const Replay& replay);

}  // namespace cairn
