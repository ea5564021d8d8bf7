// Access times, which mounts report later, and for many files in one message.
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/ops/ops.h"

namespace cairn {

// `change` and ctime stay the same, so leases on the attributes remain valid. The leader informs their holders
// afterwards, if the day has changed. No version is kept, so a snapshot may show a later access time.
Result<MutationReply> apply_op(OpContext& op, const SetAccessTimesOp& set) {
  if (set.items.size() > kAccessTimesMax) return ErrorCode::kInvalid;
  for (const SetAccessTimesOp::Item& item : set.items) {
    std::optional<InodeRecord> inode = op.tx.inode(item.inode);
    if (!inode || in_snapshot(item.inode) || inode->attributes.atime >= item.atime) continue;
    inode->attributes.atime = item.atime;
    op.tx.put(keys::inode(item.inode), encode(*inode));
  }
  return MutationReply{};
}

}  // namespace cairn
