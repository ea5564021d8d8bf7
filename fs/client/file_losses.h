// FileLosses remembers what one file or directory has lost, until a program has learned of it (docs/consistency.md,
// "Write errors"). The jobs that have caused the loss are fenced (Handles). This report is for other jobs, which sync
// or rename files that they have not written themselves.
//
// Pure; event-loop thread only. After an event, Inodes stores the state for the mount's next process.
#pragma once

#include <cstdint>
#include <utility>

#include "fs/client/state/records.h"

namespace cairn {

class FileLosses {
 public:
  FileLosses() = default;
  explicit FileLosses(const KeptInode& kept);
  uint32_t kept_flags() const;  // of KeptInode

  // ---- events
  void lose_data() { data_ = incomplete_ = fails_sync_ = true; }
  // Changes in the journal were lost. `answered`: their calls had already succeeded.
  void lose_changes(bool answered);
  // The file is emptied, or gets its first writer. Returns whether it was incomplete.
  bool begin_again() { return std::exchange(incomplete_, false); }

  // ---- reports. Each returns whether there is such a loss, which then counts as reported.
  bool take_data();  // by an fsync or a rename; or the data is no longer needed
  bool take_changes() { return std::exchange(changes_, false); }          // by an fsync
  bool take_sync_failure() { return std::exchange(fails_sync_, false); }  // by `cairn sync`

  bool any() const { return data_ || changes_ || fails_sync_; }
  bool has_lost_data() const { return data_; }
  bool fails_sync() const { return fails_sync_; }
  // Whether data was lost since begin_again(), reported or not.
  bool is_incomplete() const { return incomplete_; }

 private:
  bool data_ = false;
  bool changes_ = false;
  bool fails_sync_ = false;
  bool incomplete_ = false;
};

}  // namespace cairn
