#include "master/namespace/trees/trash_index.h"

#include <string>
#include <utility>
#include <vector>

namespace cairn {
namespace {

TrashPlace find_trash_place(const Transaction& tx, InodeId directory, InodeId inode) {
  return tx.find<TrashPlace>(keys::trash_place(directory, inode)).value_or(TrashPlace());
}

// Also creates or erases the records of the directories above, as far as necessary.
void put_trash_place(Transaction& tx, InodeId directory, InodeId inode, TrashPlace place) {
  TrashPlace before = find_trash_place(tx, directory, inode);
  while (place != before) {
    const bool needed = place != TrashPlace(), existed = before != TrashPlace();
    if (needed) {
      tx.put(keys::trash_place(directory, inode), encode(place));
    } else {
      tx.erase(keys::trash_place(directory, inode));
    }
    if (needed == existed || directory == kRootInode || directory == kLostDirectories) return;
    inode = std::exchange(directory, above_in_trash_index(tx, directory));
    place = before = find_trash_place(tx, directory, inode);
    if (needed) {
      ++place.children;
    } else if (place.children > 0) {
      --place.children;
    }
  }
}

}  // namespace

InodeId above_in_trash_index(const RecordReader& records, InodeId directory) {
  const std::optional<InodeRecord> inode = records.inode(directory);
  return inode && inode->attributes.type == FileType::kDirectory ? inode->parent : kLostDirectories;
}

void set_indexed(Transaction& tx, const InodeRecord& inode, const TrashRecord& entry, bool present) {
  if (tx.counters().trees.trash_index < TrashIndex::kBuilding) return;
  const Attributes& a = inode.attributes;
  tx.set_present(keys::trash_age(entry.removed_index, a.type == FileType::kDirectory, a.inode), present);
  TrashPlace place = find_trash_place(tx, inode.parent, a.inode);
  place.removed = present;
  put_trash_place(tx, inode.parent, a.inode, place);
}

void move_in_trash_index(Transaction& tx, InodeId inode, InodeId from, InodeId to) {
  if (tx.counters().trees.trash_index < TrashIndex::kBuilding || from == to) return;
  const TrashPlace place = find_trash_place(tx, from, inode);
  if (place == TrashPlace()) return;
  put_trash_place(tx, to, inode, place);
  put_trash_place(tx, from, inode, {});
}

bool clear_trash_index(Transaction& tx, uint32_t budget) {
  std::string& next = tx.counters().trees.trash_index_next;
  for (keys::Kind kind : {keys::Kind::kTrashAge, keys::Kind::kTrashPlace}) {
    const std::vector<std::string> found = tx.keys_from(keys::prefix(kind), next, budget);
    for (const std::string& key : found)
      tx.erase(key);
    if (found.size() < budget) continue;
    next = found.back();
    return false;
  }
  next.clear();
  return true;
}

}  // namespace cairn
