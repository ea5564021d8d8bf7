// Restores and purges entries of the trash at a user's request.
#include <utility>

#include "common/base/units.h"
#include "master/namespace/ops/many_names.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/trash.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

struct Trashed {
  InodeRecord inode;
  TrashRecord entry;
};

Result<Trashed> find_trashed(const Transaction& tx, const User& user, InodeId top, InodeId id) {
  std::optional<InodeRecord> inode = tx.inode(id);
  std::optional<TrashRecord> entry;
  if (inode && inode->trash_due_ms != 0) entry = tx.find<TrashRecord>(keys::trash(inode->trash_due_ms, id));
  if (!entry || !trash_path(tx, *inode, *entry, top))
    return Error(ErrorCode::kNotFound, "it is no longer in the trash");
  if (!user.admin && user.uid != inode->attributes.uid)
    return Error(ErrorCode::kPermission, "only its owner or root may do this");
  return Trashed{std::move(*inode), std::move(*entry)};
}

// The old inode cannot return, because kernels that still know the inode treat it as dead.
InodeRecord recreate_directory(Transaction& tx, const Trashed& old) {
  InodeRecord directory = empty_copy(tx, old.inode);
  TreeRecord tree;
  tree.trash_ms = old.entry.trash_ms;
  tree.trash_limit_ms = old.entry.trash_limit_ms;
  tree.rate = old.entry.settings.rate;
  tree.owner_snapshots = old.entry.settings.owner_snapshots;
  tree.schedule = old.entry.settings.schedule;
  if (tree.schedule.every_ms != 0) {
    tree.scheduled = tx.context().wall_ns;
    note_rules_changed(tx, tree);
  }
  if (tree.trash_ms) ++tx.counters().trees.rules_version;
  put_tree(tx, directory.attributes.inode, std::move(tree));
  return directory;
}

bool returns_to_its_path(const Transaction& tx, const Trashed& old, const RestoreTrashOp& restore) {
  return restore.new_name == old.entry.name &&
         trash_path(tx, old.inode, old.entry, kRootInode) == path_below(tx, restore.new_parent, kRootInode);
}

// A restored directory stays in the trash for the paths of other entries. If the new directory has the same path, the
// old one moves into it under the name ".". The remaining entries are then in the trash of the new directory.
void retire_directory(Transaction& tx, Trashed old, const RestoreTrashOp& restore, InodeId successor) {
  old.entry.restored = true;
  if (tx.counters().trees.upgraded && returns_to_its_path(tx, old, restore)) {
    old.entry.name = ".";
    old.inode.parent = successor;
    tx.put_inode(old.inode);
  }
  tx.put(keys::trash(old.inode.trash_due_ms, old.inode.attributes.inode), encode(old.entry));
}

// Snapshots from the file's time in the trash cannot show it. So names that a clone still lacks get another copy.
void stop_awaiting_names(Transaction& tx, InodeId file) {
  if (!awaits_names(tx, file)) return;
  tx.erase(linked_copy_key(file));
  --tx.counters().trees.clone_links;
}

// Erases the removed link, and returns its file. The request must name the file, because the leader recalls that one.
Result<InodeRecord> take_removed_link(Transaction& tx, const Trashed& link, const RestoreTrashOp& restore) {
  if (!restore.file)
    return Error(ErrorCode::kNotSupported, "it is a hard link: restore it with a command and mount of 0.5.0 or later");
  if (restore.file != link.entry.file) return Error(ErrorCode::kNotFound, "it is no longer in the trash");
  std::optional<InodeRecord> file = tx.inode(restore.file);
  if (!file || file->attributes.type == FileType::kDirectory ||
      (file->attributes.nlink == 0 && file->trash_due_ms == 0))
    return Error(ErrorCode::kNotFound, "it was a hard link to a file that has since been deleted for good");
  if (!restore.user.admin && restore.user.uid != file->attributes.uid)
    return Error(ErrorCode::kPermission, "only its owner or root may do this");
  if (file->attributes.nlink >= kMaxLinks) return ErrorCode::kTooManyLinks;
  purge_inode(tx, link.inode);
  if (file->trash_due_ms != 0) keep_last_name(tx, *file, link.inode.attributes.inode);
  return std::move(*file);
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const RestoreTrashOp& restore) {
  Transaction& tx = op.tx;
  Result<Trashed> found = find_trashed(tx, restore.user, restore.directory, restore.inode);
  if (!found) return found.error();
  Result<InodeRecord> parent = directory_for_name(tx, restore.user, restore.new_parent, restore.new_name);
  if (!parent) return parent.error();
  InodeRecord inode = found->inode;
  if (found->entry.file || restore.file) {
    Result<InodeRecord> file = take_removed_link(tx, *found, restore);
    if (!file) return file.error();
    inode = std::move(*file);
  }
  Attributes& a = inode.attributes;
  if (a.type == FileType::kDirectory) {
    inode = recreate_directory(tx, *found);
  } else {
    if (inode.trash_due_ms != 0) {
      take_from_trash(tx, inode);
      forget_orphan(tx, a.inode);
      stop_awaiting_names(tx, a.inode);
    }
    add_link(a, op.now);
    if (Result<void> counts = check_further_name(op, inode, restore.new_parent); !counts) return counts.error();
  }
  gain_name(tx, inode, add_entry(tx, *parent, restore.new_name, a.inode, a.type));
  add_name(parent->attributes, a.type, op.now);
  tx.put_inode(inode);
  tx.put_inode(*parent);
  if (a.type == FileType::kDirectory) retire_directory(tx, std::move(*found), restore, a.inode);
  return MutationReply{.attributes = a, .parent = parent->attributes};
}

Result<MutationReply> apply_op(OpContext& op, const PurgeTrashOp& purge) {
  if (purge.inodes.size() > kPurgedAtOnceMax) return ErrorCode::kInvalid;
  // Find all first: the path of one may lead through another.
  std::vector<InodeId> found;
  for (InodeId id : purge.inodes) {
    Result<Trashed> trashed = find_trashed(op.tx, purge.user, purge.directory, id);
    if (trashed) found.push_back(id);
    if (trashed.failed_with(ErrorCode::kPermission)) return trashed.error();
  }
  for (InodeId id : found) {
    std::optional<InodeRecord> inode = op.tx.inode(id);
    if (inode && inode->trash_due_ms != 0) purge_inode(op.tx, std::move(*inode));
  }
  return MutationReply{};
}

}  // namespace cairn
