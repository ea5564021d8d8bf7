// rename and its flags. The checks have the same order as in the VFS (do_renameat2, vfs_rename).
#include <utility>

#include "common/namespace/attribute_changes.h"
#include "master/namespace/ops/many_names.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {
namespace {

// The records that a rename involves. `other` is the new directory, if it differs from the old one.
struct Rename {
  InodeRecord old_directory;
  std::optional<InodeRecord> other;
  DentryRecord source_entry;
  std::optional<DentryRecord> target_entry;
  InodeRecord source;
  std::optional<InodeRecord> target;

  InodeRecord& new_directory() { return other ? *other : old_directory; }
  bool source_is_directory() const { return source.attributes.type == FileType::kDirectory; }
  bool target_is_directory() const { return target && target->attributes.type == FileType::kDirectory; }
  bool same_inode() const { return target && target->attributes.inode == source.attributes.inode; }
};

Result<Rename> find_parts(OpContext& op, const RenameOp& rename) {
  Rename r;
  Result<InodeRecord> directory = find_directory(op.tx, rename.parent);
  if (!directory) return directory.error();
  r.old_directory = std::move(*directory);
  if (rename.new_parent != rename.parent) {
    directory = find_directory(op.tx, rename.new_parent);
    if (!directory) return directory.error();
    r.other = std::move(*directory);
  }
  std::optional<DentryRecord> entry = find_entry(op.tx, r.old_directory, rename.name);
  if (!entry) return ErrorCode::kNotFound;
  r.source_entry = *entry;
  r.target_entry = find_entry(op.tx, r.new_directory(), rename.new_name);
  if (r.target_entry && rename.no_replace) return ErrorCode::kExists;
  if (!r.target_entry && rename.exchange) return ErrorCode::kNotFound;

  Result<InodeRecord> inode = find_inode(op.tx, r.source_entry.inode);
  if (!inode) return inode.error();
  r.source = std::move(*inode);
  if (r.target_entry) {
    inode = find_inode(op.tx, r.target_entry->inode);
    if (!inode) return inode.error();
    r.target = std::move(*inode);
  }
  return r;
}

Result<void> check(OpContext& op, const RenameOp& rename, Rename& r) {
  if (r.other) {
    if (r.source_is_directory() && is_within(op.tx, rename.new_parent, r.source.attributes.inode)) {
      return ErrorCode::kInvalid;
    }
    if (r.target_is_directory() && is_within(op.tx, rename.parent, r.target->attributes.inode)) {
      return rename.exchange ? ErrorCode::kInvalid : ErrorCode::kNotEmpty;
    }
  }
  if (r.same_inode()) return {};
  if (op.tx.counters().needs_level_11) {  // older masters would not refuse it
    if (Result<void> shown = check_hides_no_snapshots(r.new_directory().attributes, rename.new_name); !shown)
      return shown;
  }
  if (r.target && !rename.exchange) {
    if (r.source_is_directory() && !r.target_is_directory()) return ErrorCode::kNotDirectory;
    if (!r.source_is_directory() && r.target_is_directory()) return ErrorCode::kIsDirectory;
    if (r.target_is_directory() && r.target->attributes.size > 0) return ErrorCode::kNotEmpty;
    if (r.target->attributes.has_snapshots) return Error(ErrorCode::kBusy, "the directory has snapshots");
  }
  // The usage below the directory is unknown, so no limit can be checked. `mv` copies it then.
  const bool moves_directory = r.other && (r.source_is_directory() || (rename.exchange && r.target_is_directory()));
  if (moves_directory && !may_move_directory(op.tx, rename.parent, rename.new_parent))
    return Error(ErrorCode::kCrossDevice, "the directories count for different quotas");
  if (may_escape_quota(op, r.source, rename.parent, rename.new_parent) ||
      (rename.exchange && may_escape_quota(op, *r.target, rename.new_parent, rename.parent)))
    return Error(ErrorCode::kCrossDevice, "a file with more than 1,024 names cannot enter a tree with a quota");
  return {};
}

void exchange(OpContext& op, const RenameOp& rename, Rename& r) {
  replace_entry(op.tx, rename.parent, rename.name, r.source_entry, r.target_entry->inode, r.target_entry->type);
  replace_entry(op.tx, rename.new_parent, rename.new_name, *r.target_entry, r.source_entry.inode, r.source_entry.type);
  const NamePlace from{rename.parent, r.source_entry.cookie}, to{rename.new_parent, r.target_entry->cookie};
  move_name(op.tx, r.source, from, to);
  move_name(op.tx, *r.target, to, from);
  put_moved_inode(op.tx, r.source, rename.parent);
  put_moved_inode(op.tx, *r.target, rename.new_parent);
}

// What an overlay filesystem leaves in place of a name that a lower layer still has: a character device 0:0, owned by
// root.
InodeId make_whiteout(OpContext& op, const InodeRecord& directory, uint64_t cookie) {
  const InodeId id{op.tx.counters().next_inode++};
  InodeRecord whiteout = new_inode(id, FileType::kCharDevice, 0, directory, op.now);
  whiteout.attributes.no_xattrs = true;
  name_found(op.tx, whiteout, {directory.attributes.inode, cookie});
  op.tx.put_inode(whiteout);
  ++op.tx.counters().inodes;
  return id;
}

void move(OpContext& op, const RenameOp& rename, Rename& r) {
  if (renames_in_place(rename, r.target.has_value())) {
    rename_entry(op.tx, rename.parent, rename.name, rename.new_name, r.source_entry);
    op.tx.put_inode(r.source);
    return;
  }
  if (rename.whiteout) {
    replace_entry(op.tx, rename.parent, rename.name, r.source_entry,
                  make_whiteout(op, r.old_directory, r.source_entry.cookie), FileType::kCharDevice);
  } else {
    remove_entry(op.tx, rename.parent, rename.name, r.source_entry);
  }
  const NamePlace to{rename.new_parent, r.target ? r.target_entry->cookie : r.new_directory().next_cookie};
  if (r.target) {
    replace_entry(op.tx, rename.new_parent, rename.new_name, *r.target_entry, r.source_entry.inode,
                  r.source_entry.type);
  } else {
    add_entry(op.tx, r.new_directory(), rename.new_name, r.source_entry.inode, r.source_entry.type);
  }
  move_name(op.tx, r.source, {rename.parent, r.source_entry.cookie}, to);
  put_moved_inode(op.tx, r.source, rename.parent);
  if (!r.target) return;
  keep_or_remove(op.tx, *r.target,
                 {to, rename.new_name, rename.by, r.target_is_directory() ? std::vector<SessionId>() : rename.holders});
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const RenameOp& rename) {
  if (rename.exchange && (rename.no_replace || rename.whiteout)) return ErrorCode::kInvalid;
  if (Result<void> named = check_name(rename.name); !named) return named.error();
  if (Result<void> named = check_name(rename.new_name); !named) return named.error();
  Result<Rename> r = find_parts(op, rename);
  if (!r) return r.error();
  if (Result<void> allowed = check(op, rename, *r); !allowed) return allowed.error();

  // If both names refer to the same inode, POSIX requires that nothing happens.
  if (!r->same_inode()) {
    apply_rename(rename,
                 {.from = r->old_directory.attributes,
                  .to = r->new_directory().attributes,
                  .moved = r->source.attributes,
                  .replaced = r->target ? &r->target->attributes : nullptr},
                 op.now);
    if (rename.exchange) {
      exchange(op, rename, *r);
    } else {
      move(op, rename, *r);
    }
    op.tx.put_inode(r->old_directory);
    if (r->other) op.tx.put_inode(*r->other);
  }

  MutationReply reply;
  reply.attributes = r->source.attributes;
  reply.parent = r->old_directory.attributes;
  reply.new_parent = r->new_directory().attributes;
  if (r->target && !r->same_inode()) reply.replaced = r->target->attributes;
  return reply;
}

}  // namespace cairn
