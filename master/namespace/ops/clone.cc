// Files that share chunks: a range of a file becomes part of another one without moving data, and a file gets its own
// copy of a chunk before it is written.
//
// A shared chunk does not change any more: it is sealed when it becomes shared, and no session may write it, not even
// when only one file is left. So all that a reader, a repair or a recovery knows about it holds for each of its files.
// Where a file ends within the chunk is stored for each file (ChunkRef::limit).
#include <algorithm>
#include <set>

#include "common/base/units.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/history.h"

namespace cairn {
namespace {

bool overlap(uint64_t a, uint64_t b, uint64_t length) {
  return a < b + length && b < a + length;
}

Result<void> check_range(const CloneRangeOp& clone, const Attributes& from, const Attributes& to) {
  if (from.type != FileType::kRegular || to.type != FileType::kRegular) return ErrorCode::kInvalid;
  const bool aligned = clone.source_offset % kChunkSizeBytes == 0 && clone.target_offset % kChunkSizeBytes == 0;
  if (!aligned || clone.length == 0 || clone.length > kCloneChunksMax * kChunkSizeBytes) return ErrorCode::kInvalid;
  if (clone.target_offset > kMaxFileSizeBytes || clone.length > kMaxFileSizeBytes - clone.target_offset)
    return ErrorCode::kFileTooBig;
  if (clone.source_offset > from.size || clone.length > from.size - clone.source_offset)
    return Error(ErrorCode::kConflict, "the source was truncated");
  if (clone.length % kChunkSizeBytes != 0 && clone.target_offset + clone.length < to.size)
    return Error(ErrorCode::kConflict, "the target continues after the range");
  if (from.inode == to.inode && overlap(clone.source_offset, clone.target_offset, clone.length))
    return ErrorCode::kInvalid;
  return {};
}

// Adds a reference from another file.
Result<void> share_chunk(Transaction& tx, ChunkId id, const InodeRecord& file) {
  std::optional<ChunkRecord> before = tx.chunk(id);
  if (!before) return Error(ErrorCode::kCorrupt, "chunk " + to_string(id) + " does not exist");
  const bool only_decoding = before->is_coded() && before->pending && !before->pending->session;
  if (before->state != ChunkState::kSealed || (before->pending && !only_decoding))
    return Error(ErrorCode::kBusy, "chunk " + to_string(id) + " is being written");
  ChunkRecord after = *before;
  ++after.refs;
  after.shared = true;
  after.goal = after.goal.at_least(file.attributes.goal);
  add_wish(after, file.cold_goal, tx.context().wall_ns);
  write_chunk(tx, id, &*before, after);
  return {};
}

// From now on, `to` shares the chunk that `from` has at its index, up to `bytes`, or has none if `from` has none. They
// may be the same inode.
Result<void> clone_part(Transaction& tx, const InodeRecord& from, uint64_t from_index, InodeRecord& to,
                        uint64_t to_index, uint32_t bytes) {
  const InodeId target = to.attributes.inode;
  std::optional<ChunkRef> source = tx.ref(from.attributes.inode, from_index);
  if (source && !alive(from, from_index, *source)) source.reset();
  if (source) {  // before the old ref is dropped: it may refer to the same chunk
    if (Result<void> shared = share_chunk(tx, source->chunk, to); !shared) return shared;
  }
  if (std::optional<ChunkRef> old = tx.ref(target, to_index)) drop_ref(tx, target, &to, to_index, *old);
  if (!source) return {};
  ChunkRef ref{.chunk = source->chunk, .limit = source->limit, .epoch = to.epoch, .cold_goal = to.cold_goal};
  if (bytes < kChunkSizeBytes) ref.limit = std::min(ref.limit, bytes);
  ref.allocated_bytes = visible_allocation(source->allocated_bytes, ref.limit);
  ++to.chunk_count;
  to.attributes.allocated_bytes += ref.allocated_bytes;
  tx.counters().allocated_bytes += ref.allocated_bytes;
  tx.put_ref(target, to_index, ref);
  return {};
}

Error changed(const UnshareChunk& unshare) {
  return Error(ErrorCode::kConflict, "inode " + to_string(unshare.inode) + " has no shared chunk " +
                                         to_string(unshare.chunk) + " at " + std::to_string(unshare.index));
}

// As for a new chunk of the file. The shared one may come from a file with another goal.
uint8_t min_copies_of_copy(Transaction& tx, const InodeRecord& file, const ChunkRecord& shared) {
  const std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || !tx.counters().needs_level_12) return shared.min_copies;
  const uint32_t most = cluster->expected_servers == 0 ? kMaxGoal : cluster->expected_servers;
  return static_cast<uint8_t>(std::clamp<uint32_t>(file.attributes.min_copies, 1, most));
}

Result<std::vector<ReplicaRecord>> replicas_of_copy(const Transaction& tx, const UnshareChunk& unshare) {
  std::vector<ReplicaRecord> replicas;
  std::set<ServerId> seen;
  for (const ReplicaSpec& spec : unshare.replicas) {
    std::optional<ServerRecord> server = tx.server(spec.server);
    if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(spec.server));
    if (!seen.insert(spec.server).second) return Error(ErrorCode::kInvalid, "a server is listed twice");
    if (spec.state != ReplicaState::kCurrent) return Error(ErrorCode::kInvalid, "a replica is not a complete copy");
    // The server has reported the copy meanwhile, and an order to delete it may be under way.
    if (tx.garbage(spec.server, unshare.copy))
      return Error(ErrorCode::kConflict, "chunk " + to_string(unshare.copy) + " is queued for deletion");
    replicas.push_back(make_replica(spec, *server));
  }
  if (replicas.size() > kMaxGoal) return ErrorCode::kInvalid;
  return replicas;
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const CloneRangeOp& clone) {
  Result<InodeRecord> source = find_inode(op.tx, clone.source);
  if (!source) return source.error();
  Result<InodeRecord> target = find_inode(op.tx, clone.target);
  if (!target) return target.error();
  Attributes& a = target->attributes;
  if (Result<void> allowed = check_range(clone, source->attributes, a); !allowed) return allowed.error();

  const InodeRecord& from = clone.source == clone.target ? *target : *source;
  const uint64_t from_index = clone.source_offset / kChunkSizeBytes;
  const uint64_t to_index = clone.target_offset / kChunkSizeBytes;
  for (uint32_t i = 0; i * kChunkSizeBytes < clone.length; ++i) {
    const uint64_t bytes = std::min(clone.length - i * kChunkSizeBytes, kChunkSizeBytes);
    Result<void> done = clone_part(op.tx, from, from_index + i, *target, to_index + i, static_cast<uint32_t>(bytes));
    if (!done) return done.error();
  }
  a.size = std::max(a.size, clone.target_offset + clone.length);
  // The range no longer needs its reservation: later writes allocate their own space.
  const FileBytes before = bytes_of(*target);
  target->reserved.remove({clone.target_offset, whole_blocks(clone.target_offset + clone.length)});
  count_reserved(op.tx, *target, before);
  ++a.data_change;
  touch_content(*target, op.now);
  op.tx.put_inode(*target);
  return MutationReply{.attributes = a};
}

Reply apply_command(Transaction& tx, const UnshareChunk& unshare) {
  std::optional<InodeRecord> inode = tx.inode(unshare.inode);
  std::optional<ChunkRef> ref = tx.ref(unshare.inode, unshare.index);
  std::optional<ChunkRecord> shared = tx.chunk(unshare.chunk);
  const bool there = inode && ref && alive(*inode, unshare.index, *ref) && ref->chunk == unshare.chunk;
  if (!there || !shared || in_snapshot(unshare.inode)) return changed(unshare);
  if (!shared->shared && !is_frozen(tx, unshare.inode, *ref)) return changed(unshare);
  if (!unshare.copy) {
    MutationReply reply;
    reply.grants.push_back({.chunk = ChunkId{tx.counters().next_chunk++}, .version = kFirstVersion});
    return ReplyBody{std::move(reply)};
  }

  if (unshare.copy >= ChunkId{tx.counters().next_chunk} || tx.chunk(unshare.copy))
    return Error(ErrorCode::kInvalid, "chunk " + to_string(unshare.copy) + " is not a new chunk");
  Result<std::vector<ReplicaRecord>> replicas = replicas_of_copy(tx, unshare);
  if (!replicas) return replicas.error();
  // The copy may not have fewer replicas than the shared chunk, but min_copies are always enough.
  const uint32_t wanted = shared->redundancy().copies_to_keep();
  if (replicas->size() < std::max(wanted, 1u)) return ErrorCode::kTooFewReplicas;
  ChunkRecord copy{.state = ChunkState::kSealed,
                   .version = kFirstVersion,
                   .highest_version = kFirstVersion,
                   .refs = 1,
                   .goal = inode->attributes.goal,
                   .min_copies = min_copies_of_copy(tx, *inode, *shared),
                   .length = unshare.length,
                   .allocated_bytes = unshare.allocated_bytes,
                   .owner = unshare.inode,
                   .index = unshare.index,
                   .replicas = std::move(*replicas),
                   .sequence = shared->sequence};
  add_wish(copy, inode->cold_goal, tx.context().wall_ns);
  write_chunk(tx, unshare.copy, nullptr, copy);
  ChunkRef own = *ref;
  own.chunk = unshare.copy;
  own.cold_goal = inode->cold_goal;
  tx.put_ref(unshare.inode, unshare.index, own);
  unreference_chunk(tx, *ref);
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
