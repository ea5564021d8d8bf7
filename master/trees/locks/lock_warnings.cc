#include "master/trees/locks/lock_warnings.h"

#include <algorithm>
#include <fmt/core.h>
#include <iterator>
#include <map>
#include <optional>
#include <ranges>
#include <string>

#include "common/base/quantity.h"
#include "common/base/units.h"
#include "common/namespace/snapshot_inodes.h"
#include "common/proto/warnings.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/trees/tree_settings.h"
#include "master/trees/locks/oldest_locks.h"

namespace cairn {
namespace {

constexpr size_t kLockWarningsMax = 5;
constexpr uint64_t kLockLateMs = 600'000;

// Rounded up to a minute, so that the text stays the same.
std::string lock_end_words(const TreeSituation& situation, uint64_t end_ms) {
  constexpr int64_t kMinuteNs = 60'000'000'000;
  const int64_t end = situation.now + static_cast<int64_t>(end_ms - situation.log_time_ms) * 1'000'000;
  return utc_text((end / kMinuteNs + 1) * kMinuteNs);
}

// The automatic locks of a directory with one length and period.
struct LockSeries {
  uint64_t length_ms = 0, period_ms = 0;
  uint64_t last_end_ms = 0;
  bool of_mirror = false;
};

// Those that still hold.
std::vector<LockSeries> series_of(const RecordReader& records, const TreeRecord& tree, uint64_t now_ms) {
  std::map<std::pair<uint64_t, uint64_t>, LockSeries> found;
  for (const uint64_t epoch : tree.epochs) {
    const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
    if (snapshot == nullptr || snapshot->lock.automatic_end_ms <= now_ms) continue;
    const SnapshotLock& lock = snapshot->lock;
    found[{lock.length_ms, lock.period_ms}] = {.length_ms = lock.length_ms,
                                               .period_ms = lock.period_ms,
                                               .last_end_ms = lock.automatic_end_ms,
                                               .of_mirror = !snapshot->scheduled};
  }
  std::vector<LockSeries> all;
  std::ranges::copy(found | std::views::values, std::back_inserter(all));
  return all;
}

// The longest time between two locks that continues the series. A mirror's rounds may be rarer than its rules.
uint64_t gap_allowed_ms(const LockSeries& series) {
  return series.of_mirror ? std::max(series.period_ms, series.length_ms / 4) : series.period_ms;
}

bool is_continued(const LockSeries& series, const LockPolicy& policy) {
  return std::ranges::any_of(policy.locks(), [&series](const KeepRule& lock) {
    return lock.for_ms >= series.length_ms && lock.every_ms <= gap_allowed_ms(series);
  });
}

// An intruder could also stop a mirror's rounds, or change a schedule for a moment before each snapshot. Of a mirror,
// only the longest locks count. `all`: by ascending length.
bool has_missed_locks(const std::vector<LockSeries>& all, uint64_t now_ms) {
  std::map<uint64_t, uint64_t> newest_ms;  // by length: when the last lock of at least that length began
  uint64_t began_ms = 0;
  for (const LockSeries& series : all | std::views::reverse) {
    began_ms = std::max(began_ms, series.last_end_ms - std::min(series.last_end_ms, series.length_ms));
    newest_ms[series.length_ms] = began_ms;
  }
  return std::ranges::any_of(all, [&](const LockSeries& series) {
    if (series.of_mirror && series.length_ms < all.back().length_ms) return false;
    // The warning must come before the last lock ends.
    const uint64_t gap_ms = gap_allowed_ms(series);
    const uint64_t spare_ms = std::min(gap_ms, (series.length_ms - std::min(series.length_ms, gap_ms)) / 2);
    return now_ms > newest_ms.at(series.length_ms) + gap_ms + spare_ms + kLockLateMs;
  });
}

// A change of a mirror's role ends a series without any change of the settings. An intruder can change roles, too, so
// the usual remedy stays. Empty if the series does not belong to another role.
std::string remedy_after_role_change(const TreeRecord& tree, bool rests, const LockSeries& ended) {
  const std::string lock = "--lock " + duration_text(ended.length_ms);
  std::string remedy;
  if (ended.of_mirror && !tree.mirror) {
    remedy = "a mirror's locks end with 'cairn mirror promote', so give it a 'cairn snapshot schedule' with " + lock;
  } else if (!ended.of_mirror && tree.mirror) {
    remedy =
        "a failback or 'cairn mirror demote' has made it a mirror, so its schedule rests until 'promote'. To lock "
        "the received states, give 'cairn mirror pull' the schedule's --keep, and " +
        lock;
  } else if (!ended.of_mirror && rests) {
    remedy = "a failback or 'cairn mirror demote' has made it part of a mirror, so its schedule rests until 'promote'";
  }
  if (remedy.empty()) return remedy;
  return remedy + ". If you have not changed the role, 'cairn events' names the certificate: see locked-snapshots.md";
}

std::optional<Warning> weakness_of(const RecordReader& records, InodeId directory, const TreeRecord& tree,
                                   const TreeSituation& situation, const LockCounts& counts) {
  const std::vector<LockSeries> earlier = series_of(records, tree, situation.log_time_ms);
  LockPolicy policy = lock_policy(tree, UINT64_MAX);
  if (earlier.empty() && policy.lock_ms == 0) return std::nullopt;
  const bool rests = !tree.mirror && mirror_above(records, directory);
  if (rests) policy = {};
  const auto warning = [&](const std::string& text, std::string remedy = {}) {
    return make_warning(WarningCode::kLockingWeakened, "new snapshots of " + path_of(records, directory) + text,
                        std::move(remedy));
  };
  if (policy.lock_ms > situation.lock_max_ms) {
    return warning(fmt::format(" should be locked for {}, but the leader's snapshots.lock_max is {}",
                               duration_text(policy.lock_ms), duration_text(situation.lock_max_ms)),
                   "raise it on all masters, or shorten --lock");
  }
  if (policy.lock_ms > 0 && counts.is_full(directory)) {
    return warning(" are not locked, because a directory can have 10,000 locks, and the cluster 30,000",
                   "see 'cairn snapshot list --locked', and lock fewer snapshots");
  }
  const LockSeries* ended = nullptr;  // the one whose locks last longest
  for (const LockSeries& series : earlier) {
    if (!is_continued(series, policy) && (ended == nullptr || series.last_end_ms > ended->last_end_ms)) ended = &series;
  }
  if (ended == nullptr && has_missed_locks(earlier, situation.log_time_ms))
    return warning(tree.mirror ? " have stopped arriving" : " have not been locked as often as its schedule says");
  if (ended == nullptr) return std::nullopt;
  return warning(fmt::format(" are {}; its earlier locks end by {}",
                             policy.lock_ms == 0 ? "no longer locked" : "locked less often or for a shorter time",
                             lock_end_words(situation, ended->last_end_ms)),
                 remedy_after_role_change(tree, rests, *ended));
}

// What newer snapshots list passes to a locked one when they are deleted, if that shows it too.
void warn_of_locked_space(const RecordReader& records, const TreeSituation& situation, std::vector<Warning>& warnings) {
  uint64_t least_bytes = 0, most_bytes = 0, locks = 0, first_end_ms = UINT64_MAX, last_end_ms = 0;
  const OldestLocks oldest_locks(records, situation.log_time_ms);
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    const uint64_t oldest_lock = oldest_locks.overlapping(directory);
    for (const uint64_t epoch : tree.epochs) {
      const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
      if (snapshot == nullptr) continue;
      if (snapshot->lock.left_ms(situation.log_time_ms) > 0) {
        ++locks;
        least_bytes += snapshot->kept_bytes;
        first_end_ms = std::min(first_end_ms, snapshot->lock.end_ms());
        last_end_ms = std::max(last_end_ms, snapshot->lock.end_ms());
      }
      if (epoch >= oldest_lock) most_bytes += snapshot->kept_bytes;
    }
  });
  if (!situation.is_worth_freeing(most_bytes)) return;
  const std::string least = least_bytes < most_bytes ? fmt::format("{} to ", least_bytes / kMiB) : "";
  warnings.push_back(make_warning(
      WarningCode::kLocksKeepSpace,
      fmt::format("the cluster is nearly full, and locked snapshots ({}) keep {}{} MiB of old data per copy; the "
                  "first lock ends by {}, the last one by {}",
                  locks, least, (most_bytes + kMiB - 1) / kMiB, lock_end_words(situation, first_end_ms),
                  lock_end_words(situation, last_end_ms))));
}

}  // namespace

std::vector<Warning> lock_warnings(const RecordReader& records, const TreeSituation& situation) {
  std::vector<Warning> warnings;
  const LockCounts counts(records, situation.log_time_ms);
  size_t weak = 0;
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    std::optional<Warning> warning = weakness_of(records, directory, tree, situation, counts);
    if (warning && ++weak <= kLockWarningsMax) warnings.push_back(std::move(*warning));
  });
  if (weak > kLockWarningsMax) {
    warnings.push_back(make_warning(WarningCode::kLockingWeakened,
                                    fmt::format("{} more directories lock less than before", weak - kLockWarningsMax)));
  }
  if (situation.nearly_full) warn_of_locked_space(records, situation, warnings);
  return warnings;
}

}  // namespace cairn
