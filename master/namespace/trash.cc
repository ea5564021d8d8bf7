#include "master/namespace/trash.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "master/namespace/accounts.h"
#include "master/namespace/tree_settings.h"

namespace cairn {
namespace {

// `sign`: 1 or -1.
void count_trash(Transaction& tx, const TrashRecord& entry, int sign) {
  const auto times = static_cast<uint64_t>(sign);
  tx.counters().trees.trash_entries += times;
  tx.counters().trees.trash_stored_bytes += times * entry.stored_bytes;
  for (InodeId tree : entry.trees) {
    const AccountId id{AccountKind::kTree, tree.value};
    const AccountRecord* known = tx.accounts.find(id);
    if (!known || !has_counted(*known, entry)) continue;
    AccountRecord& account = tx.accounts.edit(id);
    account.trash_files += times;
    account.trash_bytes += times * entry.bytes;
  }
}

void erase_entry(Transaction& tx, std::string key) {
  if (const std::optional<TrashRecord> entry = tx.find<TrashRecord>(key)) count_trash(tx, *entry, -1);
  tx.erase(std::move(key));
}

}  // namespace

void move_to_trash(Transaction& tx, InodeRecord& inode, const Removal& removal) {
  const Attributes& a = inode.attributes;
  const bool directory = a.type == FileType::kDirectory;
  const TrashTime time = trash_time(tx, directory ? a.inode : removal.place.directory);
  if (time.ms == 0) return;
  const TrashRecord entry{.name = std::string(removal.name),
                          .root = time.root,
                          .removed_by = removal.by.value_or(kUnknownUser),
                          .removed = a.ctime,
                          .removed_index = tx.context().index,
                          .bytes = a.type == FileType::kRegular ? a.size : 0,
                          .stored_bytes = a.allocated_bytes * copies_of(a.goal),
                          .trees = directory ? std::vector<InodeId>() : trees_above(tx, removal.place.directory),
                          .trash_ms = time.root == a.inode ? std::optional(time.ms) : std::nullopt,
                          .removal = removal.number,
                          .under_lock = removal.under_lock};
  // A directory must outlast the files that were in it, also if they were removed in the same millisecond.
  inode.trash_due_ms = tx.counters().log_time_ms + time.ms + (directory ? 1 : 0);
  TreeCounters& counters = tx.counters().trees;
  if (entry.knows_removal()) counters.has_removals = true;
  if (counters.trash_entries == 0 || inode.trash_due_ms < counters.trash_from_ms)
    counters.trash_from_ms = inode.trash_due_ms;
  tx.put(keys::trash(inode.trash_due_ms, a.inode), encode(entry));
  count_trash(tx, entry, 1);
}

void take_from_trash(Transaction& tx, InodeRecord& inode) {
  erase_entry(tx, keys::trash(std::exchange(inode.trash_due_ms, 0), inode.attributes.inode));
}

void purge_inode(Transaction& tx, InodeRecord inode) {
  take_from_trash(tx, inode);
  if (tx.orphan(inode.attributes.inode)) {
    tx.put_inode(inode);
  } else {
    remove_inode(tx, inode);
  }
}

void purge_trash(Transaction& tx, uint64_t stored_bytes, uint32_t budget) {
  TreeCounters& counters = tx.counters().trees;
  const std::vector<std::string> entries =
      tx.keys_from(keys::prefix(keys::Kind::kTrash), keys::trash(counters.trash_from_ms, {}), budget);
  if (entries.empty()) counters.trash_from_ms = UINT64_MAX;
  const uint64_t left_bytes = counters.trash_stored_bytes - std::min(counters.trash_stored_bytes, stored_bytes);
  for (const std::string& key : entries) {
    const uint64_t due_ms = keys::first_id(key);
    const InodeId id{keys::second_id(key)};
    counters.trash_from_ms = due_ms;
    if (due_ms > tx.counters().log_time_ms && counters.trash_stored_bytes <= left_bytes) return;
    std::optional<InodeRecord> inode = tx.inode(id);
    if (inode && inode->trash_due_ms == due_ms) {
      purge_inode(tx, std::move(*inode));
    } else {
      erase_entry(tx, keys::trash(due_ms, id));  // damaged
    }
  }
}

std::optional<std::string> trash_path(const RecordReader& records, const InodeRecord& inode, const TrashRecord& entry,
                                      InodeId top) {
  if (std::optional<std::string> path = path_below(records, inode.parent, top)) return path;
  if (path_below(records, inode.parent, kRootInode)) return std::nullopt;  // it is elsewhere
  std::optional<std::string> root = path_below(records, entry.root, top);
  if (!root && top != kRootInode) return std::nullopt;
  return root.value_or("") + "lost-" + to_string(inode.parent) + '/';
}

}  // namespace cairn
