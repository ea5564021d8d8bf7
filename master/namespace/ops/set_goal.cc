#include <algorithm>

#include "master/namespace/ops/ops.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/tree.h"

namespace cairn {

Result<MutationReply> apply_op(OpContext& op, const SetGoalOp& set) {
  const bool known = std::max(set.goal.label(), set.cold_goal.label()) <= op.cluster.labels.size();
  const Goal cold = set.cold_goal;
  if (cold.is_set() && !code_of(cold) && (!cold.is_valid() || cold.copies() == 0)) return ErrorCode::kInvalid;
  if (!set.goal.is_valid() || set.min_copies > kMaxGoal || !known) return ErrorCode::kInvalid;
  Result<InodeRecord> inode = find_inode(op.tx, set.inode);
  if (!inode) return inode.error();
  Attributes& a = inode->attributes;
  const std::pair before(a.goal, inode->cold_goal);
  const Result<void> kept =
      check_goals_kept(op.tx, *inode, set.goal.is_set() ? set.goal : a.goal, set.sets_cold ? cold : inode->cold_goal);
  if (!kept) return kept.error();
  if (set.sets_cold) inode->cold_goal = cold;
  if (set.goal.is_set()) a.goal = set.goal;
  if (set.min_copies != 0) a.min_copies = set.min_copies;
  a.min_copies = std::min(a.min_copies, a.goal.copies());
  touch(*inode, op.now);
  op.tx.put_inode(*inode);
  // Tick copies the goals to the chunks. Their min_copies stays as it was when they were granted, or is lowered to the
  // goal. An unchanged goal is copied, too, because a chunk may have the goal of a clone.
  const bool again = set.cold_now || (set.goal.is_set() && op.tx.counters().needs_level_12);
  if ((before != std::pair(a.goal, inode->cold_goal) || again) && inode->chunk_count > 0) {
    push_work(op.tx,
              {.kind = set.cold_now ? WorkRecord::Kind::kMakeCold : WorkRecord::Kind::kSetGoal, .inode = set.inode});
  }
  return MutationReply{.attributes = a};
}

}  // namespace cairn
