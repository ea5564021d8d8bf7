#include "common/base/units.h"
#include "master/namespace/ops/many_names.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {

Result<MutationReply> apply_op(OpContext& op, const LinkOp& link) {
  if (Result<void> named = check_name(link.new_name); !named) return named.error();
  Result<InodeRecord> inode = find_inode(op.tx, link.inode);
  if (!inode) return inode.error();
  Result<InodeRecord> parent = find_directory(op.tx, link.new_parent);
  if (!parent) return parent.error();
  if (find_entry(op.tx, *parent, link.new_name)) return ErrorCode::kExists;
  if (inode->attributes.type == FileType::kDirectory) return ErrorCode::kPermission;
  // Within a round of a mirror, a file may have the names of two states, and one in the work directory.
  const uint32_t most_links = is_receiver(op.record) ? 2 * kMaxLinks + 1 : kMaxLinks;
  if (inode->attributes.nlink >= most_links) return ErrorCode::kTooManyLinks;
  // The file was unlinked, and exists because a session has it open. Only an inode that never had a name can get one.
  if (inode->attributes.nlink == 0 && !take_from_orphans(op.tx, link.inode)) return ErrorCode::kNotFound;

  add_link(inode->attributes, op.now);
  if (Result<void> counts = check_further_name(op, *inode, link.new_parent); !counts) return counts.error();
  add_name(parent->attributes, inode->attributes.type, op.now);
  gain_name(op.tx, *inode, add_entry(op.tx, *parent, link.new_name, link.inode, inode->attributes.type));
  op.tx.put_inode(*inode);
  op.tx.put_inode(*parent);
  return MutationReply{.attributes = inode->attributes, .parent = parent->attributes, .new_parent = parent->attributes};
}

}  // namespace cairn
