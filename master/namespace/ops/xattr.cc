// setxattr and removexattr, within the limits of Linux (xattr(7)); ACLs, and the mode that belongs to them.
#include "common/base/units.h"
#include "common/namespace/posix_acl.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/history.h"

namespace cairn {
namespace {

constexpr uint32_t kMaxXattrNameBytes = 255;        // XATTR_NAME_MAX
constexpr uint32_t kMaxXattrListBytes = 64 * 1024;  // XATTR_LIST_MAX: listxattr cannot return more
constexpr uint32_t kMaxXattrBytesPerInode = 1 << 20;

Result<void> check_xattr_name(std::string_view name) {
  if (name.empty() || name.size() > kMaxXattrNameBytes) return ErrorCode::kRange;
  if (name.find('\0') != name.npos) return ErrorCode::kInvalid;
  return {};
}

std::optional<std::string> find_xattr(const RecordReader& records, const InodeRecord& inode, std::string_view name) {
  if (inode.xattr_count == 0) return std::nullopt;
  return records.xattr(inode.attributes.inode, name);
}

MutationReply changed(OpContext& op, InodeRecord& inode) {
  touch(inode, op.now);
  op.tx.put_inode(inode);
  return MutationReply{.attributes = inode.attributes};
}

Result<MutationReply> set_acl(OpContext& op, const SetXattrOp& set) {
  if (!set.name.empty()) return Error(ErrorCode::kInvalid, "an ACL must not have an attribute name");
  Result<PosixAcl> acl = PosixAcl::decode(set.value);
  if (!acl) return acl.error();
  Result<InodeRecord> inode = find_inode(op.tx, set.inode);
  if (!inode) return inode.error();
  Attributes& a = inode->attributes;
  if (Result<void> owned = check_owner(a, set.owned_by); !owned) return owned.error();
  if (a.type == FileType::kSymlink) return ErrorCode::kNotSupported;
  if (set.acl == AclKind::kDefault && a.type != FileType::kDirectory) return ErrorCode::kAccess;
  if (set.acl == AclKind::kAccess) a.mode = acl->mode_from(a.mode, set.clear_set_gid);
  Result<void> stored = store_acl(op.tx, *inode, set.acl, *acl);
  if (!stored) return stored.error();
  return changed(op, *inode);
}

}  // namespace

Result<void> store_xattr(Transaction& tx, InodeRecord& inode, std::string_view name, std::string_view value) {
  const std::optional<std::string> before = find_xattr(tx, inode, name);
  keep_xattrs(tx, inode);
  const auto name_bytes = static_cast<uint32_t>(name.size());
  if (before) {
    inode.xattr_bytes -= static_cast<uint32_t>(before->size());
  } else {
    ++inode.xattr_count;
    inode.xattr_bytes += name_bytes;
    inode.xattr_name_bytes += name_bytes + 1;
  }
  inode.xattr_bytes += static_cast<uint32_t>(value.size());
  if (inode.xattr_name_bytes > kMaxXattrListBytes || inode.xattr_bytes > kMaxXattrBytesPerInode) {
    return ErrorCode::kNoSpace;
  }
  inode.attributes.no_xattrs = false;
  tx.put(keys::xattr(inode.attributes.inode, name), std::string(value));
  return {};
}

bool erase_xattr(Transaction& tx, InodeRecord& inode, std::string_view name) {
  const std::optional<std::string> before = find_xattr(tx, inode, name);
  if (!before) return false;
  keep_xattrs(tx, inode);
  const auto name_bytes = static_cast<uint32_t>(name.size());
  --inode.xattr_count;
  inode.xattr_bytes -= name_bytes + static_cast<uint32_t>(before->size());
  inode.xattr_name_bytes -= name_bytes + 1;
  inode.attributes.no_xattrs = inode.xattr_count == 0;
  tx.erase(keys::xattr(inode.attributes.inode, name));
  return true;
}

std::optional<PosixAcl> find_acl(const RecordReader& records, const InodeRecord& inode, AclKind kind) {
  const std::string_view name = kind == AclKind::kDefault ? kAclDefaultName : kAclAccessName;
  const std::optional<std::string> value = find_xattr(records, inode, name);
  if (!value) return std::nullopt;
  Result<PosixAcl> acl = PosixAcl::decode(*value);
  if (!acl) return std::nullopt;
  return std::move(*acl);
}

Result<void> store_acl(Transaction& tx, InodeRecord& inode, AclKind kind, const PosixAcl& acl) {
  if (kind == AclKind::kDefault) return store_xattr(tx, inode, kAclDefaultName, acl.encode());
  if (!acl.is_mode()) return store_xattr(tx, inode, kAclAccessName, acl.encode());
  erase_xattr(tx, inode, kAclAccessName);
  return {};
}

Result<MutationReply> apply_op(OpContext& op, const SetXattrOp& set) {
  if (set.acl != AclKind::kNone) return set_acl(op, set);
  if (Result<void> named = check_xattr_name(set.name); !named) return named.error();
  if (set.value.size() > kMaxXattrValueBytes) return ErrorCode::kTooBig;
  Result<InodeRecord> inode = find_inode(op.tx, set.inode);
  if (!inode) return inode.error();
  const bool there = find_xattr(op.tx, *inode, set.name).has_value();
  if (there && set.create_only) return ErrorCode::kExists;
  if (!there && set.replace_only) return ErrorCode::kNoData;
  Result<void> stored = store_xattr(op.tx, *inode, set.name, set.value);
  if (!stored) return stored.error();
  return changed(op, *inode);
}

Result<MutationReply> apply_op(OpContext& op, const RemoveXattrOp& remove) {
  if (Result<void> named = check_xattr_name(remove.name); !named) return named.error();
  Result<InodeRecord> inode = find_inode(op.tx, remove.inode);
  if (!inode) return inode.error();
  if (Result<void> owned = check_owner(inode->attributes, remove.owned_by); !owned) return owned.error();
  if (!erase_xattr(op.tx, *inode, remove.name)) return ErrorCode::kNoData;
  return changed(op, *inode);
}

}  // namespace cairn
