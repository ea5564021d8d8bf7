#include "master/namespace/snapshot_locks/lock_rules.h"

#include <algorithm>
#include <fmt/core.h>
#include <ranges>
#include <set>

#include "common/coding/code.h"
#include "common/namespace/keep_rules.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr int64_t kLockMsNs = 1'000'000;

// Whether the directory has a snapshot from the same period with an automatic lock of this length or more.
bool period_has_lock(const RecordReader& records, const SnapshotRecord& snapshot, uint64_t period_ms, uint64_t for_ms) {
  const auto period_of = [period_ms](const SnapshotRecord& one) {
    return one.created / kLockMsNs / static_cast<int64_t>(period_ms);
  };
  for (const uint64_t epoch : records.trees.find(snapshot.root)->epochs | std::views::reverse) {
    const SnapshotRecord* other = records.snapshots.find(epoch % kSnapshotSlots);
    if (other == nullptr || other->lock.length_ms == 0) continue;
    if (period_of(*other) != period_of(snapshot)) return false;
    if (other->lock.length_ms >= for_ms) return true;
  }
  return false;
}

// Each lock changes the time, also within one millisecond, so that the leader sets another fence.
void note_new_lock(Transaction& tx) {
  uint64_t& last_ms = tx.counters().trees.last_lock_ms;
  last_ms = std::max(tx.context().log_time_ms, last_ms + 1);
}

std::string locked_words(const Transaction& tx, const SnapshotRecord& snapshot) {
  return "is locked for another " + lock_time_words(snapshot.lock.left_ms(tx.context().log_time_ms));
}

// Of `places` servers, machines or domains. With too few of them, one has several parts of a code.
size_t losses_survived(Goal goal, size_t places) {
  const std::optional<Code> code = code_of(goal);
  if (!code) return std::min<size_t>(goal.copies(), places) - 1;
  return code->parity / ((code->data + code->parity + places - 1) / places);
}

// The numbers of servers, of machines, and of the domains at each level. An administrator can begin and end drains, so
// each is counted with and without such servers. Further servers may be added later.
std::set<size_t> counts_of_places(const Transaction& tx) {
  const auto servers = tx.servers_before() | std::views::values;
  const bool knows_hosts = std::ranges::none_of(servers, [](const ServerRecord& one) { return one.host.empty(); });
  std::set<size_t> counts{kMaxGoal};
  for (const bool with_draining : {false, true}) {
    std::map<size_t, std::set<std::string>> places;
    for (const ServerRecord& server : servers) {
      if (server.draining && !with_draining) continue;
      places[0].insert(server.address);
      places[1].insert(knows_hosts ? server.host : server.address.substr(0, server.address.rfind(':')));
      const std::string domain = server.domain + '/';
      for (size_t end = 0, level = 2; (end = domain.find('/', end + 1)) != std::string::npos; ++level)
        places[level].insert(domain.substr(0, end));
    }
    for (const auto& [kind, names] : places)
      counts.insert(names.size());
  }
  return counts;
}

bool is_as_safe(const Transaction& tx, Goal goal, Goal cold_goal, const InodeRecord& before) {
  if (goal.copies() < before.attributes.goal.copies()) return false;
  const Goal now = cold_goal.is_set() ? cold_goal : goal;
  const Goal was = before.cold_goal.is_set() ? before.cold_goal : before.attributes.goal;
  // All disks with a label may be in one room.
  if (goal.label() != 0 && goal.label() != before.attributes.goal.label()) return false;
  if (now.label() != 0 && now.label() != was.label()) return false;
  return std::ranges::all_of(counts_of_places(tx), [&](size_t places) {
    return losses_survived(now, places) >= losses_survived(was, places);
  });
}

}  // namespace

bool contains_epoch(const Spans& spans, const SnapshotRecord& snapshot) {
  return std::ranges::any_of(spans, [&snapshot](const Span& span) {
    return (!span.root || span.root == snapshot.root) && snapshot.epoch >= span.first && snapshot.epoch <= span.last;
  });
}

std::vector<KeepRule> LockPolicy::locks() const {
  if (lock_ms == 0) return {};
  if (rules.empty()) return {{.for_ms = lock_ms, .every_ms = every_ms}};
  std::vector<KeepRule> all;
  all.reserve(rules.size());
  for (const KeepRule& rule : rules)
    all.push_back({.for_ms = std::min(rule.for_ms, lock_ms), .every_ms = std::max(rule.every_ms, every_ms)});
  return all;
}

LockPolicy lock_policy(const TreeRecord& tree, uint64_t lock_max_ms) {
  if (tree.mirror) {
    if (!tree.keep) return {};
    return {.lock_ms = std::min(tree.keep->lock_ms, lock_max_ms), .every_ms = 0, .rules = tree.keep->rules};
  }
  const Schedule& schedule = tree.schedule;
  if (schedule.every_ms == 0) return {};
  return {.lock_ms = std::min(schedule.lock_ms, lock_max_ms), .every_ms = schedule.every_ms, .rules = schedule.keep};
}

LockCounts::LockCounts(const RecordReader& records, uint64_t now_ms) {
  records.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
    if (snapshot.lock.left_ms(now_ms) == 0) return;
    for (Count* count : {&cluster_, &directories_[snapshot.root]}) {
      ++count->all;
      count->manual += snapshot.lock.manual_end_ms > now_ms ? 1 : 0;
    }
  });
}

LockCounts::Count LockCounts::of(InodeId directory) const {
  const auto found = directories_.find(directory);
  return found == directories_.end() ? Count() : found->second;
}

void LockCounts::add_automatic(InodeId directory) {
  ++cluster_.all;
  ++directories_[directory].all;
}

// A rule keeps the first snapshot of each period, as in expired_snapshots().
void lock_by_policy(Transaction& tx, uint64_t epoch, const LockPolicy& policy, std::optional<LockCounts>& counts) {
  const std::vector<KeepRule> locks = policy.locks();
  if (locks.empty()) return;
  const SnapshotRecord& snapshot = *tx.snapshots.find(epoch % kSnapshotSlots);
  KeepRule longest;
  for (size_t i = 0; i < locks.size(); ++i) {
    if (!policy.rules.empty() && period_has_lock(tx, snapshot, policy.rules[i].every_ms, locks[i].for_ms)) continue;
    if (locks[i].for_ms > longest.for_ms) longest = locks[i];
  }
  if (longest.for_ms == 0) return;
  const uint64_t now_ms = tx.context().log_time_ms;
  if (!counts) counts.emplace(tx, now_ms);
  if (counts->is_full(snapshot.root)) return;
  counts->add_automatic(snapshot.root);
  tx.snapshots.edit(epoch % kSnapshotSlots).lock = {
      .automatic_end_ms = now_ms + longest.for_ms, .length_ms = longest.for_ms, .period_ms = longest.every_ms};
  note_new_lock(tx);
}

Result<void> lock_by_hand(Transaction& tx, uint64_t epoch, uint64_t lock_ms) {
  const uint64_t now_ms = tx.context().log_time_ms;
  const SnapshotRecord& snapshot = *tx.snapshots.find(epoch % kSnapshotSlots);
  const uint64_t left_ms = snapshot.lock.left_ms(now_ms);
  if (lock_ms > kTreeTimeMaxMs) return Error(ErrorCode::kInvalid, "a lock lasts at most 100 years");
  if (lock_ms <= left_ms) return {};
  if (snapshot.lock.manual_end_ms <= now_ms) {
    const LockCounts counts(tx, now_ms);
    if (counts.of(snapshot.root).manual >= kManualLocksOfDirectoryMax || counts.of_cluster().manual >= kManualLocksMax)
      return Error(ErrorCode::kNoSpace, "1,000 snapshots of a directory can be locked by hand, and 10,000 in all");
    if (left_ms == 0 && counts.is_full(snapshot.root))
      return Error(ErrorCode::kNoSpace, "10,000 snapshots of a directory can be locked, and 30,000 in all");
  }
  SnapshotLock& lock = tx.snapshots.edit(epoch % kSnapshotSlots).lock;
  if (lock.manual_end_ms <= now_ms) lock.manual_at = tx.context().wall_ns;
  lock.manual_end_ms = now_ms + lock_ms;
  note_new_lock(tx);
  return {};
}

Result<void> check_unlocked(const Transaction& tx, const SnapshotRecord& snapshot) {
  if (snapshot.lock.left_ms(tx.context().log_time_ms) == 0) return {};
  return Error(ErrorCode::kPermission,
               "the snapshot " + locked_words(tx, snapshot) + ": see 'cairn snapshot unlock --help'");
}

Result<void> check_goals_kept(const Transaction& tx, const InodeRecord& file, Goal goal, Goal cold_goal) {
  if (tx.counters().trees.last_lock_ms == 0 || file.attributes.type != FileType::kRegular) return {};
  if (is_as_safe(tx, goal, cold_goal, file)) return {};
  const Spans spans = snapshots_with(tx, file);
  if (spans.empty()) return {};
  const SnapshotRecord* found = nullptr;
  tx.snapshots.each([&](uint64_t slot, const SnapshotRecord& snapshot) {
    if (found != nullptr || snapshot.lock.left_ms(tx.context().log_time_ms) == 0 || !contains_epoch(spans, snapshot))
      return;
    const std::optional<InodeRecord> shown = tx.inode(inode_in_slot(tx, slot, file.attributes.inode));
    // The goal may have been raised between the snapshot and a later lock.
    const bool was_locked_later =
        snapshot.lock.manual_end_ms > tx.context().log_time_ms && snapshot.lock.manual_at != snapshot.created;
    if (was_locked_later || !shown || !is_as_safe(tx, goal, cold_goal, *shown)) found = &snapshot;
  });
  if (found == nullptr) return {};
  return Error(ErrorCode::kPermission,
               fmt::format("the snapshot {} contains the file, and {}: with this goal, it might "
                           "survive fewer losses",
                           found->name, locked_words(tx, *found)));
}

void note_rules_changed(const Transaction& tx, TreeRecord& tree) {
  const bool locks = tree.schedule.lock_ms != 0 || (tree.keep && tree.keep->lock_ms != 0);
  if (locks || tx.counters().trees.last_lock_ms != 0) tree.rules_changed = tx.context().wall_ns;
}

Reply apply_command(Transaction& tx, const UnlockSnapshots& unlock) {
  for (const InodeId directory : unlock.directories) {
    if (tx.trees.find(directory) == nullptr) continue;
    TreeRecord tree = tree_of(tx, directory);
    tree.schedule = {};
    if (tree.keep) tree.keep = MirrorKeep();
    tree.rules_changed = 0;
    put_tree(tx, directory, std::move(tree));
  }
  for (const uint64_t epoch : unlock.epochs) {
    const SnapshotRecord* found = tx.snapshots.find(epoch % kSnapshotSlots);
    if (found == nullptr || found->epoch != epoch) continue;
    SnapshotRecord& snapshot = tx.snapshots.edit(epoch % kSnapshotSlots);
    SnapshotLock& lock = snapshot.lock;
    if (lock.manual_at >= unlock.since) lock.manual_end_ms = lock.manual_at = 0;
    if (snapshot.created >= unlock.since) lock.automatic_end_ms = lock.length_ms = lock.period_ms = 0;
  }
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
