// Chunks that a session gets in advance to write, and returns if it does not need them.
#include <algorithm>

#include "master/namespace/chunk_table.h"
#include "master/namespace/ops/ops.h"

namespace cairn {

Result<MutationReply> apply_op(OpContext& op, const GrantChunksOp& grant) {
  if (!grant.goal.is_valid() || grant.min_copies > kMaxGoal) return ErrorCode::kInvalid;
  if (grant.placements.empty() || grant.placements.size() > kMaxGrantsPerOp) return ErrorCode::kInvalid;
  const Goal goal = grant.goal.is_set() ? grant.goal : op.cluster.default_goal;
  const uint8_t min_copies =
      std::min(grant.min_copies != 0 ? grant.min_copies : op.cluster.default_min_copies, goal.copies());
  MutationReply reply;
  for (const std::vector<ServerId>& servers : grant.placements) {
    if (servers.size() < min_copies || servers.empty()) return ErrorCode::kTooFewReplicas;
    if (servers.size() > kMaxGoal) return ErrorCode::kInvalid;
    Result<ChunkGrant> granted =
        grant_chunk(op.tx, {.session = op.session, .goal = goal, .min_copies = min_copies}, servers);
    if (!granted) return granted.error();
    reply.grants.push_back(std::move(*granted));
  }
  return reply;
}

Result<MutationReply> apply_op(OpContext& op, const ReturnChunksOp& give_back) {
  for (ChunkId id : give_back.chunks) {
    std::optional<ChunkRecord> chunk = op.tx.chunk(id);
    // Chunks that have become part of a file, or belong to another session, stay.
    if (chunk && chunk->refs == 0 && chunk->session == op.session) remove_chunk(op.tx, id, *chunk);
  }
  return MutationReply{};
}

}  // namespace cairn
