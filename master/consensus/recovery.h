// Recovery: brings the log and the state in a master's directory into agreement when the master starts. Blocking. No
// other thread may use the state machine meanwhile.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/disk.h"
#include "master/consensus/engine.h"
#include "master/consensus/log_store.h"
#include "master/consensus/master_folder.h"
#include "master/consensus/snapshot_store.h"

namespace cairn {

struct RecoveredMaster {
  MasterFolder folder;
  std::unique_ptr<LogStore> log;
  std::unique_ptr<SnapshotStore> checkpoints;
  RecoveredLog entries;              // term and vote are durable
  std::vector<StoredEntry> changes;  // those of the entries that change the group
  LogIndex state_index = 0;          // the state machine is open and includes everything up to here
  CheckpointMeta position;           // the log's position at state_index
  uint64_t last_log_time_ms = 0;     // of the newest entry
  bool state_rebuilt = false;        // from a checkpoint or the log alone, instead of opened in place
  // The checkpoint of the state, if its tables have not been read. The state counts as incomplete until they are.
  std::optional<Checkpoint> unverified;
};

// Closes the machine after an error.
Result<RecoveredMaster> recover_master(Disk& disk, const ReplicatedLogOptions& options, const std::string& boot_id,
                                       StateMachine& machine);

}  // namespace cairn
