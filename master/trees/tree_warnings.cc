#include "master/trees/tree_warnings.h"

#include <algorithm>
#include <fmt/core.h>
#include <functional>
#include <iterator>

#include "common/base/shell_word.h"
#include "common/base/units.h"
#include "common/namespace/quota_errors.h"
#include "common/namespace/snapshot_inodes.h"
#include "common/proto/warnings.h"
#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/tree_settings.h"
#include "master/trees/locks/lock_warnings.h"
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

// A version is freed with the oldest snapshot that shows it, so the advice is to begin there. Locked ones are
// left to lock_warnings().
void warn_of_space(const RecordReader& records, const TreeSituation& situation, std::vector<Warning>& warnings) {
  std::multimap<uint64_t, std::pair<InodeId, std::string>, std::greater<>> by_bytes;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    uint64_t bytes = 0;
    std::string oldest;
    for (uint64_t epoch : tree.epochs) {
      const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
      if (!snapshot || snapshot->name.empty()) continue;
      if (snapshot->lock.left_ms(situation.log_time_ms) > 0) continue;
      if (oldest.empty()) oldest = snapshot->name;
      bytes += snapshot->kept_bytes;
    }
    if (bytes > 0) by_bytes.insert({bytes, {directory, oldest}});
  });
  size_t count = 0;
  for (const auto& [bytes, tree] : by_bytes) {
    if (++count > kWarningsMax) break;
    const std::string path = path_of(records, tree.first);
    warnings.push_back(make_warning(
        WarningCode::kSnapshotsKeepSpace,
        fmt::format("the cluster is nearly full, and the snapshots of {} keep up to {} MiB of old data per copy", path,
                    (bytes + kMiB - 1) / kMiB),
        fmt::format("delete the oldest first, with 'cairn snapshot delete MOUNTPOINT{} {}'", shell_word(path),
                    shell_word(tree.second))));
  }
}

}  // namespace

std::vector<Warning> tree_warnings(const RecordReader& records, const TreeSituation& situation) {
  std::vector<Warning> warnings;
  warn_of_schedules(records, situation, warnings);
  warn_of_quotas(records, warnings);
  if (situation.nearly_full) warn_of_space(records, situation, warnings);
  std::ranges::move(lock_warnings(records, situation), std::back_inserter(warnings));
  return warnings;
}

}  // namespace cairn
