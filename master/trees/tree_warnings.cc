#include "master/trees/tree_warnings.h"

#include <algorithm>
#include <fmt/core.h>
#include <functional>
#include <iterator>
#include <ranges>
#include <utility>

#include "common/base/quantity.h"
#include "common/base/shell_word.h"
#include "common/namespace/quota_errors.h"
#include "common/namespace/snapshot_inodes.h"
#include "common/proto/warnings.h"
#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/tree_settings.h"
#include "master/trees/locks/lock_warnings.h"
#include "master/trees/locks/oldest_locks.h"
#include "master/trees/retention.h"

namespace cairn {
namespace {

constexpr size_t kWarningsMax = 5;  // of each kind
constexpr int64_t kSecondNs = 1'000'000'000;
constexpr int64_t kOverdueNs = 15 * kSecondNs;  // without a failure; longer than a dead mount can delay a snapshot

void warn_of_schedules(const RecordReader& records, const TreeSituation& situation, std::vector<Warning>& warnings) {
  size_t count = 0;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (tree.schedule.every_ms == 0) return;
    const int64_t late = situation.now - next_due(tree.schedule, tree.scheduled);
    auto failure = situation.failures.find(directory);
    const bool failed = failure != situation.failures.end();
    if (late < (failed ? 0 : kOverdueNs) || mirror_above(records, directory)) return;
    if (++count > kWarningsMax) return;
    warnings.push_back(
        make_warning(WarningCode::kSnapshotOverdue,
                     fmt::format("the scheduled snapshot of {} is overdue by {} s{}", path_of(records, directory),
                                 late / kSecondNs, failed ? ": " + failure->second : "")));
  });
  if (count > kWarningsMax)
    warnings.push_back(make_warning(WarningCode::kSnapshotOverdue,
                                    fmt::format("{} more scheduled snapshots are overdue", count - kWarningsMax)));
}

void warn_of_quotas(const RecordReader& records, std::vector<Warning>& warnings) {
  size_t count = 0;
  records.accounts.each([&](AccountId id, const AccountRecord& account) {
    if (account.over_soft_ms == Amount{} || quota_rests(records, id) || ++count > kWarningsMax) return;
    const std::string name = id.kind == AccountKind::kTree ? path_of(records, InodeId{id.number}) : to_string(id);
    warnings.push_back(make_warning(WarningCode::kQuotaSoftLimit, name + " exceeds the soft limit of its quota"));
  });
  if (count > kWarningsMax)
    warnings.push_back(make_warning(WarningCode::kQuotaSoftLimit,
                                    fmt::format("{} more soft limits are exceeded", count - kWarningsMax)));
}

void warn_of_trash(const TreeSituation& situation, std::vector<Warning>& warnings) {
  if (situation.trash_purged_early) {
    warnings.push_back(make_warning(WarningCode::kTrashPurgedEarly,
                                    "within the last hour, writers found no space, so the oldest files in the trash "
                                    "were deleted before their time"));
  }
  if (!situation.is_worth_freeing(situation.trash_bytes)) return;
  warnings.push_back(make_warning(WarningCode::kTrashKeepsSpace,
                                  fmt::format("the cluster is nearly full, and the trash keeps about {} per copy",
                                              human_bytes(situation.trash_bytes))));
}

// The snapshots of a directory that are older than all locks on its data. The others are left to lock_warnings().
struct DeletableSnapshots {
  InodeId directory;
  const SnapshotRecord* oldest = nullptr;
  uint64_t bytes = 0;
};

// A version is freed with the oldest snapshot that shows it, so the advice is to begin there.
void warn_of_snapshots(const RecordReader& records, const TreeSituation& situation, std::vector<Warning>& warnings) {
  std::vector<DeletableSnapshots> all;
  uint64_t total_bytes = 0;
  const OldestLocks oldest_locks(records, situation.log_time_ms);
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    DeletableSnapshots found{.directory = directory};
    const uint64_t oldest_lock = oldest_locks.overlapping(directory);
    for (uint64_t epoch : tree.epochs) {
      const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
      if (!snapshot || snapshot->name.empty() || epoch >= oldest_lock) continue;
      if (!found.oldest) found.oldest = snapshot;
      found.bytes += snapshot->kept_bytes;
    }
    total_bytes += found.bytes;
    if (found.bytes > 0) all.push_back(found);
  });
  if (!situation.is_worth_freeing(total_bytes)) return;
  std::ranges::sort(all, std::greater<>(), &DeletableSnapshots::bytes);
  const char* trash_step = situation.is_worth_freeing(situation.trash_bytes) ? ", or empty the trash" : "";
  for (const DeletableSnapshots& found : all | std::views::take(kWarningsMax)) {
    const std::string path = path_of(records, found.directory);
    const uint64_t gain_bytes = found.oldest->kept_bytes;
    warnings.push_back(make_warning(
        WarningCode::kSnapshotsKeepSpace,
        fmt::format("the cluster is nearly full, and the snapshots of {} keep up to {} of old data per copy", path,
                    human_bytes(found.bytes)),
        fmt::format("add chunkservers or disks{}. Otherwise delete snapshots for good, beginning with the oldest, "
                    "which alone frees {}: 'cairn snapshot delete MOUNTPOINT{} {}'",
                    trash_step, gain_bytes == 0 ? "nothing" : "up to " + human_bytes(gain_bytes), shell_word(path),
                    shell_word(found.oldest->name))));
  }
}

}  // namespace

std::vector<Warning> tree_warnings(const RecordReader& records, const TreeSituation& situation) {
  std::vector<Warning> warnings;
  warn_of_schedules(records, situation, warnings);
  warn_of_quotas(records, warnings);
  warn_of_trash(situation, warnings);
  if (situation.nearly_full) warn_of_snapshots(records, situation, warnings);
  std::ranges::move(lock_warnings(records, situation), std::back_inserter(warnings));
  return warnings;
}

}  // namespace cairn
