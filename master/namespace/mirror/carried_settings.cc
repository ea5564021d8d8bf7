#include "master/namespace/mirror/carried_settings.h"

#include <algorithm>
#include <utility>

#include "common/namespace/mirror_fields.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/subtrees.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kSettingsPagePathBytes = 128 * kKiB;
constexpr size_t kCarriedTreesMax = kTreesMax - 10'000;  // a source must leave room for the rest of the cluster
constexpr uint64_t kCountedWithSettings = 8192;          // entries, for all new accounts of one operation

DirectorySettings own_settings(const RecordReader& records, InodeId directory, InodeId top) {
  DirectorySettings settings;
  if (const TreeRecord* tree = records.trees.find(directory)) {
    settings.trash_ms = tree->trash_ms;
    if (tree->schedule.every_ms != 0) settings.schedule = tree->schedule;
    settings.schedule.lock_ms = 0;  // each site decides about its own locks
  }
  const AccountRecord* account = records.accounts.find({AccountKind::kTree, directory.value});
  if (directory != top && account != nullptr && account->limits.any()) settings.limits = account->limits;
  return settings;
}

// A directory that the snapshot lacks may have replaced one of its directories, as after a rollback.
std::optional<std::string> path_in_state(const RecordReader& records, InodeId directory, const SnapshotRecord& state) {
  const uint64_t slot = state.epoch % kSnapshotSlots;
  const std::optional<std::string> path =
      path_below(records, inode_in_slot(records, slot, directory), inode_in_slot(records, slot, state.root));
  return path ? path : path_below(records, directory, state.root);
}

// Whether `after` deletes no snapshot that `before` would keep.
bool keeps_as_much(const Schedule& before, const Schedule& after) {
  if (after.every_ms == 0 || after.keep.empty()) return true;
  if (before.every_ms == 0 || before.keep.empty() || (after.by_admin && !before.by_admin)) return false;
  return std::ranges::all_of(before.keep, [&after](const KeepRule& old) {
    return std::ranges::any_of(after.keep, [&old](const KeepRule& rule) {
      return rule.every_ms == old.every_ms && rule.for_ms >= old.for_ms;
    });
  });
}

// No schedule deletes them after this.
void spare_snapshots(Transaction& tx, const TreeRecord& tree) {
  for (const uint64_t epoch : tree.epochs) {
    const SnapshotRecord* snapshot = snapshot_with_epoch(tx, tree, epoch);
    if (snapshot != nullptr && snapshot->scheduled) tx.snapshots.edit(epoch % kSnapshotSlots).scheduled = false;
  }
}

void carry_times(OpContext& op, const DirectorySettings& settings) {
  TreeRecord tree = tree_of(op.tx, settings.directory);
  if (!keeps_as_much(tree.schedule, settings.schedule)) spare_snapshots(op.tx, tree);
  Schedule schedule = settings.schedule;
  schedule.lock_ms = schedule.every_ms == 0 ? 0 : tree.schedule.lock_ms;
  if (std::exchange(tree.schedule, schedule) != schedule) {
    tree.scheduled = op.now;
    note_rules_changed(op.tx, tree);
  }
  tree.trash_ms = settings.trash_ms;
  put_tree(op.tx, settings.directory, std::move(tree));
}

void carry_limits(Transaction& tx, const InodeRecord& directory, const Limits& limits, uint64_t budget) {
  const AccountId id{AccountKind::kTree, directory.attributes.inode.value};
  const AccountRecord* account = tx.accounts.find(id);
  if (!limits.any()) {
    if (account != nullptr && account->limits.any()) erase_account(tx, id);
    return;
  }
  if (account == nullptr) {
    open_account(tx, id, directory);
    count_small_tree(tx, directory, budget);
  }
  put_limits(tx, id, limits);
}

}  // namespace

Result<MirrorInfoReply> read_carried_settings(const RecordReader& records, const MirrorInfoRequest& request) {
  const InodeId top = request.directory;
  const SnapshotRecord* state = snapshot_with_epoch(records, tree_of(records, top), request.settings_of);
  if (state == nullptr) return Error(ErrorCode::kConflict, "the snapshot was deleted");
  MirrorInfoReply reply;
  if (request.after == 0) reply.settings.push_back(own_settings(records, top, top));
  size_t bytes = 0;
  for (const InodeId directory : trees_after(records, request.after)) {
    if (bytes >= kSettingsPagePathBytes) break;
    reply.next_settings = directory.value;
    DirectorySettings settings = own_settings(records, directory, top);
    if (settings == DirectorySettings()) continue;
    settings.path = path_in_state(records, directory, *state).value_or("");
    bytes += settings.path.size();
    if (settings.path.empty() || settings.path.size() > kMirrorTextBytesMax) continue;
    settings.path.pop_back();
    reply.settings.push_back(std::move(settings));
  }
  return reply;
}

// The settings rest, so no mount has terms or escrow that they could make wrong, and none must be frozen.
Result<void> store_carried_settings(MirrorChangeContext& change) {
  Transaction& tx = change.op.tx;
  const InodeId top = change.asked.directory;
  const TreeRules rules = tx.counters().trees.rules();
  const size_t trees_max = std::max(tx.trees.size(), kCarriedTreesMax);
  const size_t accounts_max = std::max(tx.accounts.size(), kCarriedTreesMax);
  for (const DirectorySettings& settings : change.asked.settings) {
    const Result<InodeRecord> directory = find_directory(tx, settings.directory);
    if (!directory || !lies_within(tx, settings.directory, top))
      return Error(ErrorCode::kConflict, "a directory with settings is not in the mirror");
    if (!is_valid(settings.schedule) || settings.trash_ms > kTreeTimeMaxMs || !check_valid(settings.limits))
      return Error(ErrorCode::kCorrupt, "the source has sent invalid settings for " + path_of(tx, settings.directory));
    carry_times(change.op, settings);
    if (settings.directory != top)
      carry_limits(tx, *directory, settings.limits, kCountedWithSettings / change.asked.settings.size());
  }
  if (tx.trees.size() > trees_max || tx.accounts.size() > accounts_max) {
    return Error(ErrorCode::kNoSpace,
                 "more than 90,000 directories of the mirror's cluster would have settings: leave out --with-settings");
  }
  if (tx.counters().trees.rules() != rules) ++tx.counters().trees.rules_version;
  return {};
}

}  // namespace cairn
