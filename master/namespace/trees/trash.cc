#include "master/namespace/trees/trash.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/trash_index.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kRemovedChildrenReadMax = 1024;  // by one rmdir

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

std::optional<TrashRecord> erase_entry(Transaction& tx, std::string key) {
  std::optional<TrashRecord> entry = tx.find<TrashRecord>(key);
  if (entry) count_trash(tx, *entry, -1);
  tx.erase(std::move(key));
  return entry;
}

// For TrashRecord::bytes and stored_bytes.
std::pair<uint64_t, uint64_t> trash_sizes(const InodeRecord& inode) {
  const Attributes& a = inode.attributes;
  return {a.type == FileType::kRegular ? a.size : 0, a.goal.stored_bytes(a.allocated_bytes)};
}

void correct_sizes(Transaction& tx, const InodeRecord& inode, TrashRecord entry) {
  if (trash_sizes(inode) == std::pair(entry.bytes, entry.stored_bytes)) return;
  count_trash(tx, entry, -1);
  std::tie(entry.bytes, entry.stored_bytes) = trash_sizes(inode);
  count_trash(tx, entry, 1);
  tx.put(keys::trash(inode.trash_due_ms, inode.attributes.inode), encode(entry));
}

// Purges the entries that are due, and further ones while the trash has more than `left_bytes`. Returns their number.
uint32_t purge_by_due_time(Transaction& tx, uint64_t left_bytes, uint32_t budget) {
  TreeCounters& counters = tx.counters().trees;
  const std::vector<std::string> entries =
      tx.keys_from(keys::prefix(keys::Kind::kTrash), keys::trash(counters.trash_from_ms, {}), budget);
  if (entries.empty()) counters.trash_from_ms = UINT64_MAX;
  uint32_t purged = 0;
  for (const std::string& key : entries) {
    const uint64_t due_ms = keys::first_id(key);
    const InodeId id{keys::second_id(key)};
    counters.trash_from_ms = due_ms;
    if (due_ms > tx.counters().log_time_ms && counters.trash_stored_bytes <= left_bytes) break;
    std::optional<InodeRecord> inode = tx.inode(id);
    if (inode && inode->trash_due_ms == due_ms) {
      purge_inode(tx, std::move(*inode));
    } else {
      erase_entry(tx, keys::trash(due_ms, id));  // damaged
    }
    ++purged;
  }
  return purged;
}

void purge_by_age(Transaction& tx, uint64_t left_bytes, uint32_t budget) {
  TreeCounters& counters = tx.counters().trees;
  const std::string from = keys::prefix(keys::Kind::kTrashAge, counters.trash_from_index);
  for (std::string& key : tx.keys_from(keys::prefix(keys::Kind::kTrashAge), from, budget)) {
    if (counters.trash_stored_bytes <= left_bytes) return;
    counters.trash_from_index = keys::first_id(key);
    std::optional<InodeRecord> inode = tx.inode(InodeId{keys::third_id(key)});
    const auto entry =
        inode ? tx.find<TrashRecord>(keys::trash(inode->trash_due_ms, inode->attributes.inode)) : std::nullopt;
    if (entry && entry->removed_index == counters.trash_from_index) purge_inode(tx, std::move(*inode));
    tx.erase(std::move(key));  // also if the other records are damaged
  }
}

// InodeRecord::trash_due_ms must be set.
void put_trash_entry(Transaction& tx, const InodeRecord& inode, const TrashRecord& entry) {
  TreeCounters& counters = tx.counters().trees;
  if (entry.knows_removal()) counters.needs_level_10 = true;
  if (counters.trash_entries == 0 || inode.trash_due_ms < counters.trash_from_ms)
    counters.trash_from_ms = inode.trash_due_ms;
  tx.put(keys::trash(inode.trash_due_ms, inode.attributes.inode), encode(entry));
  count_trash(tx, entry, 1);
  set_indexed(tx, inode, entry, true);
}

// `file`: as in TrashRecord.
void add_to_trash(Transaction& tx, InodeRecord& inode, const Removal& removal, TrashTime time, InodeId file) {
  const Attributes& a = inode.attributes;
  const bool directory = a.type == FileType::kDirectory;
  const auto [bytes, stored_bytes] = trash_sizes(inode);
  const TreeRecord settings = tree_of(tx, a.inode);
  const RemovedSettings kept{settings.rate, settings.owner_snapshots, settings.schedule};
  const TrashRecord entry{.name = std::string(removal.name),
                          .root = time.root,
                          .removed_by = removal.by.value_or(kUnknownUser),
                          .removed = a.ctime,
                          .removed_index = tx.context().index,
                          .bytes = bytes,
                          .stored_bytes = stored_bytes,
                          .trees = directory ? std::vector<InodeId>() : trees_above(tx, removal.place.directory),
                          .trash_ms = settings.trash_ms,
                          .removal = removal.number,
                          .under_lock = removal.under_lock,
                          .trash_limit_ms = settings.trash_limit_ms,
                          .file = file,
                          .settings = tx.counters().needs_level_12 ? kept : RemovedSettings()};
  // A directory must outlast the files that were in it, also if they were removed in the same millisecond.
  inode.trash_due_ms = tx.counters().log_time_ms + time.ms + (directory ? 1 : 0);
  put_trash_entry(tx, inode, entry);
}

// Counts the inode, but does not write it.
InodeRecord new_removed_link(Transaction& tx, InodeId id, const Attributes& file, InodeId directory) {
  InodeRecord link;
  Attributes& a = link.attributes;
  a.inode = id;
  a.type = FileType::kRegular;
  a.nlink = 0;
  a.uid = file.uid;
  a.gid = file.gid;
  a.ctime = file.ctime;
  a.goal = file.goal;
  a.no_xattrs = true;
  link.parent = directory;
  ++tx.counters().inodes;
  return link;
}

// How long a removed directory stays: at least as long as its subdirectories, which may have longer times. Without it,
// their entries would have no path. Its own files are read only if the trash is off, because they are many.
TrashTime trash_time_of_directory(Transaction& tx, InodeId directory) {
  const CounterRecord& counters = tx.counters();
  TrashTime time = trash_time(tx, directory);
  if (!counters.needs_level_12 || counters.trees.trash_entries == 0) return time;
  const bool is_off = time.ms == 0;
  const std::string prefix = keys::prefix(keys::Kind::kTrashPlace, directory.value);
  size_t read = 0;
  tx.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    const bool has_entries = tx.decoded<TrashPlace>(value).value_or(TrashPlace()).children > 0;
    const auto child = has_entries || is_off ? tx.inode(InodeId{keys::second_id(key)}) : std::nullopt;
    if (child && (has_entries || child->attributes.type != FileType::kDirectory))
      time.ms = std::max(time.ms, child->trash_due_ms - std::min(child->trash_due_ms, counters.log_time_ms));
    return ++read < kRemovedChildrenReadMax;
  });
  return time;
}

}  // namespace

void move_to_trash(Transaction& tx, InodeRecord& inode, const Removal& removal) {
  const TrashTime time = inode.attributes.type == FileType::kDirectory
                             ? trash_time_of_directory(tx, inode.attributes.inode)
                             : trash_time(tx, removal.place.directory);
  if (time.ms != 0 && !settings_rest(tx, removal.place.directory)) add_to_trash(tx, inode, removal, time, {});
}

void keep_removed_link(Transaction& tx, const InodeRecord& file, const Removal& removal) {
  if (!tx.counters().trees.keeps_links) return;
  const TrashTime time = trash_time(tx, removal.place.directory);
  if (time.ms == 0 || settings_rest(tx, removal.place.directory)) return;
  const InodeId id{tx.counters().next_inode++};
  InodeRecord link = new_removed_link(tx, id, file.attributes, removal.place.directory);
  add_to_trash(tx, link, removal, time, file.attributes.inode);
  tx.put_inode(link);
}

void keep_last_name(Transaction& tx, const InodeRecord& file, InodeId id) {
  std::optional<TrashRecord> entry = tx.find<TrashRecord>(keys::trash(file.trash_due_ms, file.attributes.inode));
  if (!entry) return;
  InodeRecord link = new_removed_link(tx, id, file.attributes, file.parent);
  link.trash_due_ms = file.trash_due_ms;
  entry->file = file.attributes.inode;
  entry->bytes = entry->stored_bytes = 0;
  put_trash_entry(tx, link, *entry);
  tx.put_inode(link);
}

void take_from_trash(Transaction& tx, InodeRecord& inode) {
  if (auto entry = erase_entry(tx, keys::trash(std::exchange(inode.trash_due_ms, 0), inode.attributes.inode)))
    set_indexed(tx, inode, *entry, false);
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
  const TreeCounters& counters = tx.counters().trees;
  const uint64_t left_bytes = counters.trash_stored_bytes - std::min(counters.trash_stored_bytes, stored_bytes);
  // Masters up to 0.3.0 have no index by age.
  budget -= purge_by_due_time(tx, counters.trash_index == TrashIndex::kOff ? left_bytes : UINT64_MAX, budget);
  if (counters.trash_index == TrashIndex::kComplete && counters.trash_stored_bytes > left_bytes && budget > 0)
    purge_by_age(tx, left_bytes, budget);
}

void follow_in_trash(Transaction& tx, const InodeRecord& inode) {
  const TreeCounters& counters = tx.counters().trees;
  if (!counters.needs_level_10 || counters.trash_entries == 0) return;
  if (inode.trash_due_ms == 0 && inode.attributes.type != FileType::kDirectory) return;
  const std::optional<InodeRecord> stored = tx.inode(inode.attributes.inode);
  if (!stored) return;
  move_in_trash_index(tx, inode.attributes.inode, stored->parent, inode.parent);
  if (inode.trash_due_ms == 0 || trash_sizes(*stored) == trash_sizes(inode)) return;
  if (auto entry = tx.find<TrashRecord>(keys::trash(inode.trash_due_ms, inode.attributes.inode)))
    correct_sizes(tx, inode, std::move(*entry));
}

void index_trash(Transaction& tx, uint32_t budget) {
  TreeCounters& counters = tx.counters().trees;
  if (counters.trash_index == TrashIndex::kClearing && !clear_trash_index(tx, budget)) return;
  counters.trash_index = TrashIndex::kBuilding;
  counters.trash_from_index = 0;
  const std::vector<std::string> entries =
      tx.keys_from(keys::prefix(keys::Kind::kTrash), std::exchange(counters.trash_index_next, {}), budget);
  for (const std::string& key : entries) {
    const std::optional<InodeRecord> inode = tx.inode(InodeId{keys::second_id(key)});
    std::optional<TrashRecord> entry = tx.find<TrashRecord>(key);
    if (!entry || !inode || inode->trash_due_ms != keys::first_id(key)) continue;  // damaged
    set_indexed(tx, *inode, *entry, true);
    correct_sizes(tx, *inode, std::move(*entry));
  }
  if (entries.size() < budget) {
    counters.trash_index = TrashIndex::kComplete;
  } else {
    counters.trash_index_next = entries.back() + '\0';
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
