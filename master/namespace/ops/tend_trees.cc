// The background work of trash, snapshots and quotas. Each task gets a few milliseconds of each command. They do not
// use the work queue, where they would delay the cleanup of sessions and files.
#include <utility>
#include <vector>

#include "master/namespace/changes/change_lists.h"
#include "master/namespace/machine.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/trash.h"

namespace cairn {
namespace {

constexpr uint32_t kIndexedAtOnce = 1024;
constexpr uint32_t kCountedAtOnce = 8192;
constexpr uint32_t kDroppedAtOnce = 512;  // versions, entries of the trash, links of clones, or records of changes

// The oldest first, because that frees the most space.
void continue_deleting(Transaction& tx) {
  std::pair<uint64_t, uint64_t> oldest{UINT64_MAX, 0};  // epoch and slot
  tx.snapshots.each([&](uint64_t slot, const SnapshotRecord& snapshot) {
    if (snapshot.deleting) oldest = std::min(oldest, {snapshot.epoch, slot});
  });
  if (oldest.second == 0) tx.counters().trees.deleting = 0;  // damaged
  if (oldest.second != 0) drop_versions(tx, oldest.second, kDroppedAtOnce);
}

void drop_clone_links(Transaction& tx) {
  const std::string prefix = keys::prefix(keys::Kind::kCloneLink);
  std::vector<std::string> found = tx.keys_from(prefix, prefix, kDroppedAtOnce);
  uint64_t& links = tx.counters().trees.clone_links;
  links = found.size() < kDroppedAtOnce ? 0 : links - std::min<uint64_t>(links, found.size());
  for (std::string& key : found)
    tx.erase(std::move(key));
}

}  // namespace

bool needs_tending(const TreeCounters& trees, uint64_t log_time_ms) {
  return trees.name_index == NameIndex::kBuilding || trees.counting > 0 || trees.deleting > 0 ||
         trees.indexes_trash() || (trees.trash_entries > 0 && trees.trash_from_ms <= log_time_ms) ||
         (trees.clone_links > 0 && trees.unfilled == 0);
}

Reply apply_command(Transaction& tx, const TendTrees& tend) {
  if (!tx.cluster()) return ErrorCode::kUnavailable;
  const TreeCounters& trees = tx.counters().trees;
  if (trees.indexes_trash()) index_trash(tx, kIndexedAtOnce);
  if (trees.name_index != NameIndex::kComplete) index_names(tx, kIndexedAtOnce);
  if (trees.counting > 0) count_accounts(tx, kCountedAtOnce);
  if (trees.deleting > 0) continue_deleting(tx);
  if (trees.trash_entries > 0 && (trees.trash_from_ms <= tx.counters().log_time_ms || tend.trash_bytes > 0))
    purge_trash(tx, tend.trash_bytes, kDroppedAtOnce);
  if (trees.clone_links > 0 && trees.unfilled == 0) drop_clone_links(tx);
  expire_records(tx, kDroppedAtOnce);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const UpgradeTrees&) {
  TreeCounters& trees = tx.counters().trees;
  trees.upgraded = true;
  trees.needs_level_10 = true;
  begin_counting_held(tx);
  if (trees.trash_index == TrashIndex::kOff) trees.trash_index = TrashIndex::kClearing;
  if (trees.indexes_trash()) index_trash(tx, kIndexedAtOnce);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const KeepRemovedLinks&) {
  if (!tx.counters().trees.upgraded) return Error(ErrorCode::kInvalid, "UpgradeTrees must come first");
  tx.counters().trees.keeps_links = true;
  tx.counters().needs_level_11 = true;
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const KeepRemovedSettings&) {
  tx.counters().needs_level_11 = tx.counters().needs_level_12 = true;
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
