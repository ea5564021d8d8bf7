// unlink and rmdir, and the release of files that were still open when they lost their last name.
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {

Result<MutationReply> apply_op(OpContext& op, const UnlinkOp& unlink) {
  if (Result<void> named = check_name(unlink.name); !named) return named.error();
  Result<InodeRecord> parent = find_directory(op.tx, unlink.parent);
  if (!parent) return parent.error();
  std::optional<DentryRecord> entry = find_entry(op.tx, *parent, unlink.name);
  if (!entry) return ErrorCode::kNotFound;
  if (entry->type == FileType::kDirectory) return ErrorCode::kIsDirectory;
  Result<InodeRecord> inode = find_inode(op.tx, entry->inode);
  if (!inode) return inode.error();
  if (inode->attributes.type == FileType::kDirectory) return ErrorCode::kIsDirectory;  // the entry is damaged

  remove_entry(op.tx, unlink.parent, unlink.name, *entry);
  remove_name(parent->attributes, entry->type, op.now);
  remove_link(inode->attributes, op.now);
  op.tx.put_inode(*parent);
  keep_or_remove(
      op.tx, *inode,
      {{unlink.parent, entry->cookie}, unlink.name, unlink.by, unlink.holders, unlink.removal, unlink.under_lock});
  return MutationReply{.attributes = inode->attributes, .parent = parent->attributes};
}

Result<MutationReply> apply_op(OpContext& op, const RmdirOp& rmdir) {
  if (Result<void> named = check_name(rmdir.name); !named) return named.error();
  Result<InodeRecord> parent = find_directory(op.tx, rmdir.parent);
  if (!parent) return parent.error();
  std::optional<DentryRecord> entry = find_entry(op.tx, *parent, rmdir.name);
  if (!entry) return ErrorCode::kNotFound;
  if (entry->type != FileType::kDirectory) return ErrorCode::kNotDirectory;
  Result<InodeRecord> directory = find_directory(op.tx, entry->inode);
  if (!directory) return directory.error();
  if (directory->attributes.size > 0) return ErrorCode::kNotEmpty;
  if (directory->attributes.has_snapshots) return Error(ErrorCode::kBusy, "the directory has snapshots");

  remove_entry(op.tx, rmdir.parent, rmdir.name, *entry);
  remove_name(parent->attributes, entry->type, op.now);
  remove_directory(directory->attributes, op.now);
  op.tx.put_inode(*parent);
  keep_or_remove(op.tx, *directory, {{rmdir.parent, entry->cookie}, rmdir.name, rmdir.by, {}, rmdir.removal});
  return MutationReply{.attributes = directory->attributes, .parent = parent->attributes};
}

Result<MutationReply> apply_op(OpContext& op, const ReleaseOrphansOp& release) {
  for (InodeId inode : release.inodes)
    release_orphan(op.tx, op.session, inode);
  return MutationReply{};
}

Reply apply_command(Transaction& tx, const CloseInodes& close) {
  for (InodeId inode : close.inodes)
    release_orphan(tx, close.session, inode);
  return ReplyBody(EmptyReply{});
}

}  // namespace cairn
