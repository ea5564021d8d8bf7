// Commits: what a writer has made durable becomes part of the file.
#include <algorithm>

#include "common/base/units.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/history.h"

namespace cairn {
namespace {

// The chunk must belong to this session, at the version that it has written. If a version bump for another session has
// begun, the commit is refused: later writes may be on none of the remaining replicas.
Result<void> check_ownership(const ChunkRecord& chunk, SessionId session, uint64_t version) {
  if (chunk.session != session) return ErrorCode::kStale;
  if (chunk.version > version) return ErrorCode::kOldVersion;
  if (chunk.version < version) return ErrorCode::kNewVersion;
  if (chunk.pending && chunk.pending->session != session) return ErrorCode::kOldVersion;
  return {};
}

// The ref at that index, if it is not dead. Removes a dead one that a large truncate has left there.
std::optional<ChunkRef> living_ref(Transaction& tx, InodeRecord& inode, uint64_t index) {
  std::optional<ChunkRef> ref = tx.ref(inode.attributes.inode, index);
  if (!ref || alive(inode, index, *ref)) return ref;
  drop_ref(tx, inode.attributes.inode, &inode, index, *ref);
  return std::nullopt;
}

// True if the content has changed. Sealing alone changes nothing for readers.
Result<bool> commit_chunk(OpContext& op, InodeRecord& inode, const CommitOp::Chunk& c) {
  Transaction& tx = op.tx;
  std::optional<ChunkRecord> before = tx.chunk(c.chunk);
  if (!before) return ErrorCode::kStale;
  if (Result<void> owned = check_ownership(*before, op.session, c.version); !owned) return owned.error();
  if (before->shared) return Error(ErrorCode::kStale, "several files share the chunk");
  if (c.allocated_bytes > kChunkSizeBytes || c.length > kChunkSizeBytes) return ErrorCode::kInvalid;

  const InodeId id = inode.attributes.inode;
  ChunkRecord chunk = *before;
  std::optional<ChunkRef> ref = living_ref(tx, inode, c.index);
  if (ref && ref->chunk == c.chunk && is_frozen(tx, id, *ref))
    return Error(ErrorCode::kStale, "a snapshot shares the chunk");
  bool moved = !c.seal || !ref || c.trimmed;
  if (ref) {
    if (ref->chunk != c.chunk) return Error(ErrorCode::kConflict, "the file has another chunk at this position");
    if (c.trimmed) ref->limit = UINT32_MAX;
  } else {
    // The chunk's ref was cut off by a truncate, or belongs to another file: a chunk becomes part of a file only once.
    if (chunk.refs > 0) return ErrorCode::kStale;
    ref = ChunkRef{.chunk = c.chunk, .epoch = inode.epoch, .cold_goal = inode.cold_goal};
    ++inode.chunk_count;
    chunk.refs = 1;
    chunk.owner = id;
    chunk.index = c.index;
    chunk.goal = inode.attributes.goal;
    add_wish(chunk, inode.cold_goal, op.tx.context().wall_ns);
  }
  const uint32_t allocated_before = ref->allocated_bytes;
  allocate_ref(tx, inode, *ref, c.allocated_bytes);
  chunk.allocated_bytes = c.allocated_bytes;
  if (c.length != 0) chunk.length = c.length;
  moved = moved || ref->allocated_bytes != allocated_before || chunk.length != before->length;
  // While a replica is joining, or a version bump is pending, the replicas are not equal. The chunk then stays open,
  // and is sealed later.
  if (c.seal && !chunk.pending && chunk.redundancy().all_usable()) chunk.state = ChunkState::kSealed;
  tx.put_ref(id, c.index, *ref);
  // Mounts up to 0.4.0 report no sequence number. An earlier one must then not count as the last.
  const bool last_is_unknown = c.seal && c.sequence == 0;
  chunk.sequence = last_is_unknown ? 0 : std::max(chunk.sequence, c.sequence);
  if (chunk != *before) write_chunk(tx, c.chunk, &*before, chunk);
  return moved;
}

void commit_overwritten(OpContext& op, const CommitOp::Overwritten& c) {
  const std::optional<ChunkRecord> before = op.tx.chunk(c.chunk);
  if (!before || before->state != ChunkState::kOpen || !check_ownership(*before, op.session, c.version)) return;
  if (c.sequence <= before->sequence) return;
  // A false number would make all copies outdated. Masters up to 0.5.0 never lead a cluster with locks.
  if (op.tx.counters().trees.last_lock_ms != 0 && may_be_in_snapshot(op.tx, c.chunk, *before)) return;
  ChunkRecord chunk = *before;
  chunk.sequence = c.sequence;
  write_chunk(op.tx, c.chunk, &*before, chunk);
}

Result<void> reserve(InodeRecord& inode, const CommitOp::Reservation& range) {
  const bool whole = range.begin % kBlockSizeBytes == 0 && range.end % kBlockSizeBytes == 0;
  if (!whole || range.begin >= range.end || range.end > kMaxFileSizeBytes) return ErrorCode::kInvalid;
  if (range.released) {
    inode.reserved.remove({range.begin, range.end});
  } else {
    inode.reserved.add({range.begin, range.end});
  }
  return {};
}

// The time of the write, as the writer's mount has reported it, and not that of this commit: programs think that a file
// is being changed if its ctime moves. Programs can set any mtime, also one in the future.
FileTime changed_at(FileTime mtime, FileTime now) {
  return std::min(mtime, now);
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const CommitOp& commit) {
  Result<InodeRecord> inode = find_inode(op.tx, commit.inode);
  if (!inode) return inode.error();
  Attributes& a = inode->attributes;
  if (a.type != FileType::kRegular) return ErrorCode::kInvalid;
  if (commit.size_at_least && *commit.size_at_least > kMaxFileSizeBytes) return ErrorCode::kFileTooBig;

  const FileBytes before = bytes_of(*inode);
  if (commit.size_at_least) a.size = std::max(a.size, *commit.size_at_least);
  for (const CommitOp::Reservation& range : commit.reservations) {
    if (Result<void> done = reserve(*inode, range); !done) return done.error();
  }
  bool moved = commit.size_at_least || commit.mtime || !commit.reservations.empty();
  for (const CommitOp::Chunk& chunk : commit.chunks) {
    // No chunk may be completely past the end: truncates rely on this.
    if (chunk.index >= chunks_in(a.size)) return ErrorCode::kInvalid;
    Result<bool> done = commit_chunk(op, *inode, chunk);
    if (!done) return done.error();
    moved = moved || *done;
  }
  for (const CommitOp::Overwritten& chunk : commit.overwritten)
    commit_overwritten(op, chunk);
  count_reserved(op.tx, *inode, before);
  if (commit.mtime) a.mtime = *commit.mtime;
  a.writer_ahead = commit.stays_ahead;
  if (commit.clear_set_id) clear_set_id(a);
  if (moved) ++a.data_change;
  if (commit.clear_set_id) {
    touch(*inode, op.now);
  } else if (moved) {
    ++a.change;
    if (commit.mtime) a.ctime = std::max(a.ctime, changed_at(*commit.mtime, op.now));
  }
  op.tx.put_inode(*inode);
  return MutationReply{.attributes = a};
}

}  // namespace cairn
