// create, mkdir, mknod, symlink.
#include "common/base/units.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {
namespace {

Result<void> check_type(const CreateOp& create) {
  switch (create.type) {
    case FileType::kSymlink:
      if (create.symlink_target.empty()) return ErrorCode::kNotFound;
      if (create.symlink_target.size() > kMaxSymlinkBytes) return ErrorCode::kNameTooLong;
      return {};
    case FileType::kRegular:
    case FileType::kDirectory:
    case FileType::kFifo:
    case FileType::kSocket:
    case FileType::kCharDevice:
    case FileType::kBlockDevice:
      return {};
  }
  return ErrorCode::kInvalid;
}

// The next number, or within a journal the one that the session has chosen from its own.
Result<InodeId> number_of(OpContext& op, const CreateOp& create) {
  if (!op.in_journal) return InodeId{op.tx.counters().next_inode++};
  if (!op.record.numbers.use(create.inode))
    return Error(ErrorCode::kInvalid, "inode " + to_string(create.inode) + " was not assigned to this session");
  return create.inode;
}

// If the directory has a default ACL, it replaces the umask.
Result<void> inherit_acl(OpContext& op, const CreateOp& create, const InodeRecord& parent, InodeRecord& inode) {
  if (create.type == FileType::kSymlink) return {};
  std::optional<PosixAcl> acl = find_acl(op.tx, parent, AclKind::kDefault);
  if (!acl) return {};
  if (create.type == FileType::kDirectory) {
    Result<void> stored = store_acl(op.tx, inode, AclKind::kDefault, *acl);
    if (!stored) return stored;
  }
  Attributes& a = inode.attributes;
  a.mode = acl->restrict_to(a.mode | (create.masked & 0777));
  return store_acl(op.tx, inode, AclKind::kAccess, *acl);
}

// The new inode, which is not written yet.
Result<InodeRecord> make_inode(OpContext& op, const CreateOp& create, const InodeRecord& parent) {
  Result<InodeId> id = number_of(op, create);
  if (!id) return id.error();
  InodeRecord inode{.attributes = created(create, *id, parent.attributes, op.now)};
  gain_name(op.tx, inode, {create.parent, parent.next_cookie});
  if (create.type == FileType::kRegular || create.type == FileType::kDirectory) inode.cold_goal = parent.cold_goal;
  if (create.type == FileType::kSymlink) inode.symlink_target = create.symlink_target;
  if (Result<void> inherited = inherit_acl(op, create, parent, inode); !inherited) return inherited.error();
  return inode;
}

// O_TMPFILE: the inode is an orphan from the beginning, held by the session that has created it.
Result<MutationReply> create_unnamed(OpContext& op, const CreateOp& create) {
  if (create.type != FileType::kRegular || !create.open || !create.name.empty()) return ErrorCode::kInvalid;
  Result<InodeRecord> parent = find_directory(op.tx, create.parent);
  if (!parent) return parent.error();
  Result<InodeRecord> inode = make_inode(op, create, *parent);
  if (!inode) return inode.error();
  put_orphan(op.tx, *inode, OrphanRecord{.holders = {op.session}, .never_named = true});
  ++op.tx.counters().inodes;
  return MutationReply{.attributes = inode->attributes};
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const CreateOp& create) {
  if (create.unnamed) return create_unnamed(op, create);
  if (Result<void> named = check_name(create.name); !named) return named.error();
  if (Result<void> typed = check_type(create); !typed) return typed.error();
  Result<InodeRecord> parent = find_directory(op.tx, create.parent);
  if (!parent) return parent.error();
  if (find_entry(op.tx, *parent, create.name)) return ErrorCode::kExists;
  Result<InodeRecord> inode = make_inode(op, create, *parent);
  if (!inode) return inode.error();
  add_entry(op.tx, *parent, create.name, inode->attributes.inode, create.type);
  add_name(parent->attributes, create.type, op.now);
  op.tx.put_inode(*inode);
  op.tx.put_inode(*parent);
  ++op.tx.counters().inodes;
  return MutationReply{.attributes = inode->attributes, .parent = parent->attributes};
}

}  // namespace cairn
