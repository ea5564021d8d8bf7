#include "master/namespace/trees/tree_settings.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "master/namespace/changes/change_lists.h"
#include "master/namespace/trees/accounts.h"

namespace cairn {
namespace {

// The nearest directory, from this one up, that has the setting.
template <class T>
std::pair<T, InodeId> inherited(const RecordReader& records, InodeId directory,
                                std::optional<T> TreeRecord::* setting) {
  std::pair<T, InodeId> found{};
  records.each_above(directory, [&](InodeId above) {
    const TreeRecord* tree = records.trees.find(above);
    if (tree && tree->*setting) found = {*(tree->*setting), above};
    return !found.second;
  });
  return found;
}

std::optional<std::string> own_name(const RecordReader& records, const InodeRecord& directory) {
  if (directory.trash_due_ms != 0) {
    auto entry = records.find<TrashRecord>(keys::trash(directory.trash_due_ms, directory.attributes.inode));
    return entry ? std::optional(std::move(entry->name)) : std::nullopt;
  }
  auto entry =
      directory.names.empty() ? std::nullopt : records.cookie(directory.parent, directory.names.front().cookie);
  return entry ? std::optional(std::move(entry->name)) : std::nullopt;
}

}  // namespace

TrashTime trash_time(const RecordReader& records, InodeId directory) {
  if (records.counters().trees.trash_trees == 0) return {};
  const auto [ms, root] = inherited(records, directory, &TreeRecord::trash_ms);
  const uint64_t limit_ms = ms == 0 ? 0 : trash_limit_ms(records, directory);
  return {limit_ms == 0 ? ms : std::min(ms, limit_ms), root};
}

uint64_t trash_limit_ms(const RecordReader& records, InodeId directory) {
  return inherited(records, directory, &TreeRecord::trash_limit_ms).first;
}

bool owners_may_snapshot(const RecordReader& records, InodeId directory) {
  return inherited(records, directory, &TreeRecord::owner_snapshots).first;
}

TreeRecord tree_of(const RecordReader& records, InodeId directory) {
  const TreeRecord* tree = records.trees.find(directory);
  return tree ? *tree : TreeRecord();
}

void put_tree(Transaction& tx, InodeId directory, TreeRecord tree) {
  const TreeRecord* before = tx.trees.find(directory);
  TreeCounters& counters = tx.counters().trees;
  if (before && before->trash_ms.value_or(0) > 0) --counters.trash_trees;
  if (tree.trash_ms.value_or(0) > 0) ++counters.trash_trees;
  if (before && before->rate.any()) --counters.rated_trees;
  if (tree.rate.any()) ++counters.rated_trees;
  if (tree.trash_ms || tree.trash_limit_ms || tree.owner_snapshots || tree.schedule.every_ms != 0 || tree.claim ||
      tree.rate.any() || !tree.epochs.empty() || !tree.pins.empty()) {
    tx.trees.put(directory, std::move(tree));
  } else {
    tx.trees.erase(directory);
  }
}

void forget_tree(Transaction& tx, InodeId directory) {
  erase_account(tx, {AccountKind::kTree, directory.value});
  turn_list_off(tx, directory);
  const TreeRecord* tree = tx.trees.find(directory);
  if (!tree) return;
  TreeRecord rest;
  rest.epochs = tree->epochs;  // hidden snapshots stay until their clones are filled
  put_tree(tx, directory, std::move(rest));
}

std::optional<std::string> path_below(const RecordReader& records, InodeId directory, InodeId top) {
  std::vector<std::string> names;
  bool reached = false;
  records.each_above(directory, [&](InodeId above) {
    reached = above == top;
    const std::optional<InodeRecord> inode = reached ? std::nullopt : records.inode(above);
    std::optional<std::string> name = inode ? own_name(records, *inode) : std::nullopt;
    if (name && *name != ".") names.push_back(std::move(*name));  // see retire_directory()
    return name.has_value();
  });
  if (!reached) return std::nullopt;
  std::string path;
  for (auto name = names.rbegin(); name != names.rend(); ++name)
    path += *name + '/';
  return path;
}

std::string path_of(const RecordReader& records, InodeId directory) {
  std::optional<std::string> path = path_below(records, directory, kRootInode);
  if (!path) return "inode " + to_string(directory);
  if (!path->empty()) path->pop_back();
  return '/' + *path;
}

}  // namespace cairn
