// MasterFolder: the directory of one master: DIR/{identity, log/, state/, state-origin, checkpoints/}
// (docs/internals/formats.md, "Master's log"). Locks it and knows its owner. Blocking; not thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>

#include "common/base/bytes.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/runtime/disk.h"
#include "master/consensus/log_record.h"

namespace cairn {

struct MasterIdentity {
  ClusterId cluster;
  MasterId master;
  std::string address;  // how others reach this master; the group's configuration contains it, too
};

class MasterFolder {
 public:
  // Locks the directory for this process. kBusy: another process uses it. kNotFound: it was never initialised.
  // kWrongCluster, kCorrupt, kNotSupported.
  static Result<MasterFolder> open(Disk& disk, const std::string& folder, ClusterId cluster);

  const MasterIdentity& identity() const { return identity_; }
  std::string log_folder() const { return path_ + "/log"; }
  std::string state_folder() const { return path_ + "/state"; }
  std::string checkpoints_folder() const { return path_ + "/checkpoints"; }

  // The machine's boot id when the state was created and opened; nothing if the state is incomplete. The state is not
  // synced, so it may have gaps after a reboot (docs/internals/protocol.md, "Metadata").
  Result<std::optional<std::string>> state_boot_id() const;
  Result<void> set_state_boot_id(std::string_view boot_id);
  // Marks the state as incomplete. Call it before removing the state's files.
  Result<void> forget_state();

  // Instructs recovery to replace log and state with a checkpoint from another master, at (index, term). It has no
  // effect unless that checkpoint is complete.
  struct Replacement {
    uint64_t index = 0;
    uint64_t term = 0;
  };
  Result<std::optional<Replacement>> replacement() const;
  Result<void> set_replacement(Replacement replacement);
  Result<void> replaced();

 private:
  Result<void> remove_file(const std::string& path);
  MasterFolder(Disk& disk, std::string path) : disk_(&disk), path_(std::move(path)) {}
  Disk* disk_;
  std::string path_;
  MasterIdentity identity_;
  std::unique_ptr<FolderLock> lock_;
};

// Reads the checksum that ends a small file. `in` has read all other fields of `bytes`. kCorrupt.
Result<void> check_file_end(ByteReader& in, std::string_view bytes, const std::string& path);

// kNotFound if there is none.
Result<MasterIdentity> read_master_identity(Disk& disk, const std::string& folder);

// For a directory without an identity. kCorrupt if a master has run in it: a new one would delete its log.
Result<void> check_never_used(Disk& disk, const std::string& folder);

// Creates and locks the directory of a new master. kExists if it belongs to a master; kCorrupt as above.
Result<std::unique_ptr<FolderLock>> begin_master_folder(Disk& disk, const std::string& folder);
// Writes a log with these records, and then the identity. Deletes the remains of a failed attempt.
Result<void> finish_master_folder(Disk& disk, const std::string& folder, const MasterIdentity& identity,
                                  std::span<const LogRecord> records);

}  // namespace cairn
