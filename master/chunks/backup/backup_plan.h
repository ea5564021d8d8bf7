// BackupPlan decides when the next metadata backup is due. It knows only what each master knows, so a new leader
// continues the schedule. Pure.
//
// A dump reads all records, so the time between dumps grows with the cluster. If that time exceeds the interval,
// backups of the log fill the gap.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "common/runtime/clock.h"
#include "master/consensus/engine.h"
#include "master/namespace/kept_files.h"

namespace cairn {

struct BackupFacts {
  std::vector<KeptFile> files;  // the readable ones, the oldest first
  Duration interval{};          // changes must be in a backup after this time
  Duration dump_period{};       // the shortest time between dumps that keeps their cost small
  int64_t now_ns = 0;
  LogIndex files_changed_at = 0;
  LogIndex first = 0, checkpoint = 0, applied = 0;  // of this master's log
};

class BackupPlan {
 public:
  explicit BackupPlan(BackupFacts facts);

  bool uses_logs() const { return facts_.dump_period > facts_.interval; }
  // Whether a backup of the log would continue what a rescue can use.
  bool log_continues() const { return uses_logs() && usable_ && next_log_from() <= usable_->index; }
  bool dump_is_due() const;
  bool log_is_due() const;
  // The next backup of the log begins with the last entry of the previous one, so that a rescue can join the two.
  LogIndex next_log_from() const;
  // A rescue now would lose the changes of this time; zero if there are none. Empty: there is no backup.
  std::optional<Duration> age() const;

 private:
  Duration since(const KeptFile& file) const;

  BackupFacts facts_;
  std::optional<KeptFile> dump_, log_;  // the newest ones
  std::optional<KeptFile> usable_;      // the dump, or the newest log that follows it without a gap
  size_t logs_after_dump_ = 0;
};

}  // namespace cairn
