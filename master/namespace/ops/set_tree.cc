// The settings of a directory: trash time and its limit, schedule, rate limit, and whether owners may make snapshots.
#include <algorithm>

#include "master/namespace/ops/ops.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

Result<void> check_settings(const Transaction& tx, const SetTreeOp& set, const InodeRecord& directory) {
  if (std::max(set.trash_ms, set.trash_limit_ms).value_or(0) > kTreeTimeMaxMs ||
      (set.schedule && !is_valid(*set.schedule)))
    return Error(ErrorCode::kInvalid, "use times from 1 s to 100 years, and at most 16 rules for keeping");
  if (!RateLimit{.bytes_per_second = set.bytes_per_second.value_or(0)}.is_valid())
    return Error(ErrorCode::kInvalid, "use a limit of at least 64 KiB per second");
  if (!tx.trees.find(set.directory) && tx.trees.size() >= kTreesMax)
    return Error(ErrorCode::kNoSpace, "100,000 directories have settings or snapshots, the maximum");
  if ((set.owner_snapshots || set.trash_limit_ms || set.bytes_per_second || set.changes_per_second) && !set.user.admin)
    return Error(ErrorCode::kPermission, "only root may do this");
  if (set.schedule && !set.user.admin && tree_of(tx, set.directory).schedule.by_admin)
    return Error(ErrorCode::kPermission, "root has set this schedule, so only root may change it");
  if (set.schedule && set.schedule->lock_ms > 0 && !set.user.admin)
    return Error(ErrorCode::kPermission, "only root may lock snapshots");
  if (set.schedule) return may_snapshot(tx, set.user, directory);
  if (set.user.admin || set.user.uid == directory.attributes.uid) return {};
  return Error(ErrorCode::kPermission, "only the directory's owner or root may do this");
}

}  // namespace

bool is_valid(const Schedule& schedule) {
  auto fits = [](uint64_t ms) { return ms >= kScheduleEveryMinMs && ms <= kTreeTimeMaxMs; };
  return (schedule.every_ms == 0 || fits(schedule.every_ms)) && schedule.keep.size() <= kKeepRulesMax &&
         schedule.lock_ms <= kTreeTimeMaxMs &&
         std::ranges::all_of(schedule.keep, [&](KeepRule rule) { return fits(rule.for_ms) && fits(rule.every_ms); });
}

Result<void> store_settings(OpContext& op, const SetTreeOp& set) {
  Result<InodeRecord> directory = find_directory(op.tx, set.directory);
  if (!directory) return directory.error();
  if (Result<void> allowed = check_settings(op.tx, set, *directory); !allowed) return allowed;
  if (Result<void> ready = check_name_index(op.tx); !ready) return ready;
  TreeRecord tree = tree_of(op.tx, set.directory);
  if (set.trash_ms) tree.trash_ms = set.trash_ms;
  if (set.trash_limit_ms) {
    tree.trash_limit_ms = *set.trash_limit_ms == 0 ? std::nullopt : set.trash_limit_ms;
    op.tx.counters().trees.needs_level_10 = true;
  }
  if (set.owner_snapshots) tree.owner_snapshots = set.owner_snapshots;
  tree.rate = {.bytes_per_second = set.bytes_per_second.value_or(tree.rate.bytes_per_second),
               .changes_per_second = set.changes_per_second.value_or(tree.rate.changes_per_second)};
  if (set.schedule) {
    const bool by_admin = tree.schedule.by_admin || set.schedule->by_admin ||
                          set.schedule->lock_ms > 0;  // commands of 0.3.0 lack the flag
    const Schedule before = std::exchange(tree.schedule, *set.schedule);
    tree.schedule.by_admin = by_admin && set.user.admin && tree.schedule.every_ms != 0;
    if (tree.schedule.by_admin) op.tx.counters().trees.needs_level_10 = true;
    tree.scheduled = op.now;
    if (tree.schedule != before) note_rules_changed(op.tx, tree);
  }
  put_tree(op.tx, set.directory, std::move(tree));
  return {};
}

// New rules make all mounts drop their terms and escrow. Turning one trash off does not need that: a mount that still
// expects the trash only syncs a file before it removes it. Masters up to 0.4.0 change the rules in this case, too.
Result<MutationReply> apply_op(OpContext& op, const SetTreeOp& set) {
  const bool had_trash = op.tx.counters().trees.trash_trees > 0;
  if (Result<void> stored = store_settings(op, set); !stored) return stored.error();
  if (!set.trash_ms) return MutationReply{};
  CounterRecord& counters = op.tx.counters();
  const bool ends_last_trash = had_trash && counters.trees.trash_trees == 0;
  if (*set.trash_ms > 0 || ends_last_trash || !counters.needs_level_11) ++counters.trees.rules_version;
  return MutationReply{};
}

}  // namespace cairn
