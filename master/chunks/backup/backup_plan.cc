#include "master/chunks/backup/backup_plan.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace cairn {

namespace {
// The log grows without changes of files, too, and a rescue needs each entry. A checkpoint never removes so few.
constexpr LogIndex kFewEntries = 1000;
constexpr size_t kManyLogs = 100;  // a dump replaces them, even if no file has changed
}  // namespace

BackupPlan::BackupPlan(BackupFacts facts) : facts_(std::move(facts)) {
  for (const KeptFile& file : facts_.files) {
    if (file.is_log()) {
      log_ = file;
      ++logs_after_dump_;
      if (usable_ && file.first_index <= usable_->index) usable_ = file;
    } else {
      dump_ = usable_ = file;
      logs_after_dump_ = 0;
    }
  }
}

// A time far in the future comes from a wrong clock, and must not delay backups.
Duration BackupPlan::since(const KeptFile& file) const {
  return std::chrono::nanoseconds(std::abs(facts_.now_ns - file.begun_ns));
}

LogIndex BackupPlan::next_log_from() const {
  const std::optional<KeptFile>& previous = log_ ? log_ : dump_;
  return std::max(previous ? previous->index : 0, facts_.first);
}

bool BackupPlan::dump_is_due() const {
  if (!dump_) return true;
  if (facts_.files_changed_at <= dump_->index && logs_after_dump_ < kManyLogs) return false;
  return since(*dump_) >= (log_continues() ? facts_.dump_period : facts_.interval);
}

// Also without a dump to continue: the log must reach back to the dump that is being written.
bool BackupPlan::log_is_due() const {
  if (!uses_logs()) return false;
  const LogIndex from = next_log_from();
  if (facts_.checkpoint > from && facts_.applied >= from + kFewEntries) return true;
  if (facts_.files_changed_at <= from) return false;
  const std::optional<KeptFile>& previous = log_ ? log_ : dump_;
  return previous && since(*previous) >= facts_.interval / 2;
}

std::optional<Duration> BackupPlan::age() const {
  if (!usable_) return std::nullopt;
  return facts_.files_changed_at <= usable_->index ? Duration() : since(*usable_);
}

}  // namespace cairn
