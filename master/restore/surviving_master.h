// SurvivingMaster forms a new group of masters from the directory of one, when too few are left to elect a leader.
//
// It applies the master's whole log and imports the resulting state (import.h) into a new master in the same directory.
// An import is necessary because the lost masters may have acknowledged more changes, so chunkservers may be ahead. The
// old content stays in a subdirectory. Blocking; one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/runtime/disk.h"
#include "master/consensus/engine.h"
#include "master/consensus/recovery.h"
#include "master/core/machine_adapter.h"
#include "master/restore/import.h"

namespace cairn {

class SurvivingMaster {
 public:
  // kBusy: a master is running in the directory. kNotFound: it is not a master's directory. kConflict: the master never
  // belonged to a group, or is the only one in it.
  static Result<std::unique_ptr<SurvivingMaster>> open(Disk& disk, const std::string& folder,
                                                       const std::string& boot_id, MachineAdapterOptions state = {});

  const MasterIdentity& identity() const { return recovered_->folder.identity(); }
  const std::vector<GroupMember>& group() const { return group_; }  // includes this master
  LogIndex last_index() const { return recovered_->log->last_index(); }
  // Time of the newest change in the log, by the leader's clock; 0: unknown.
  int64_t newest_ns() const { return newest_ns_; }

  struct Formed {
    ImportResult imported;
    std::string former;  // path of the old content
  };
  // Call it once. After an error the old content is still in place; after a crash finish_forming() completes the
  // exchange. `address`: where the new master will be reached.
  Result<Formed> form_group(MasterId master, const std::string& address, int64_t wall_ns);

 private:
  SurvivingMaster(Disk& disk, std::string folder, std::string boot_id, MachineAdapterOptions state);
  Result<void> look();
  Result<void> find_group();
  Result<void> apply_log();
  Result<ImportResult> import_state(MasterId master, const std::string& address, int64_t wall_ns);

  Disk& disk_;
  const std::string folder_;
  const std::string boot_id_;
  const MachineAdapterOptions state_;
  MachineAdapter machine_;
  std::optional<RecoveredMaster> recovered_;
  std::vector<GroupMember> group_;
  int64_t newest_ns_ = 0;
};

// Completes a form_group() that a crash interrupted while it exchanged the directory's content. False: nothing to do.
Result<bool> finish_forming(Disk& disk, const std::string& folder);

}  // namespace cairn
