#include <algorithm>

#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {

Result<MutationReply> apply_op(OpContext& op, const SetGoalOp& set) {
  const bool known = set.goal.label() <= op.cluster.labels.size();
  if (!set.goal.is_valid() || set.min_copies > kMaxGoal || !known) return ErrorCode::kInvalid;
  Result<InodeRecord> inode = find_inode(op.tx, set.inode);
  if (!inode) return inode.error();
  Attributes& a = inode->attributes;
  const Goal goal_before = a.goal;
  if (set.goal.is_set()) a.goal = set.goal;
  if (set.min_copies != 0) a.min_copies = set.min_copies;
  a.min_copies = std::min(a.min_copies, a.goal.copies());
  touch(*inode, op.now);
  op.tx.put_inode(*inode);
  // Tick copies the goal to the chunks. Their min_copies stays as it was when they were granted, or is lowered to the
  // goal.
  if (a.goal != goal_before && inode->chunk_count > 0) {
    push_work(op.tx, {.kind = WorkRecord::Kind::kSetGoal, .inode = set.inode});
  }
  return MutationReply{.attributes = a};
}

}  // namespace cairn
