// Version bumps, which the code calls raises (rules 5 to 8), sealing (rule 9), and passing a chunk to the next writer
// without either (rule 14).
#include <algorithm>
#include <set>

#include "common/base/units.h"
#include "master/namespace/changes/noted_changes.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/history.h"

namespace cairn {
namespace {

bool contains(const std::vector<ServerId>& servers, ServerId server) {
  return std::find(servers.begin(), servers.end(), server) != servers.end();
}

bool holds_bytes(const ReplicaRecord& replica) {
  return replica.state == ReplicaState::kCurrent || replica.state == ReplicaState::kJoining;
}

Result<void> check_members(const Transaction& tx, const BeginRaise& raise, const ChunkRecord& chunk) {
  std::set<ServerId> seen;
  bool has_copy = chunk.is_coded() && !raise.joiners.empty();
  for (ServerId server : raise.survivors) {
    const ReplicaRecord* replica = chunk.replica_on(server);
    if (replica == nullptr || !holds_bytes(*replica))
      return Error(ErrorCode::kInvalid, "a surviving server has no replica");
    has_copy |= replica->state == ReplicaState::kCurrent;
    if (!seen.insert(server).second) return Error(ErrorCode::kInvalid, "a server is listed twice");
  }
  for (ServerId server : raise.joiners) {
    const ReplicaRecord* replica = chunk.replica_on(server);
    if (replica != nullptr && holds_bytes(*replica))
      return Error(ErrorCode::kInvalid, "a joining server already has a replica");
    if (!tx.server(server)) return Error(ErrorCode::kNotFound, "server " + to_string(server));
    if (!seen.insert(server).second) return Error(ErrorCode::kInvalid, "a server is listed twice");
  }
  // The others are made equal to a copy, so at least one must survive.
  if (!has_copy) return ErrorCode::kTooFewReplicas;
  if (seen.size() > kMaxGoal) return ErrorCode::kInvalid;
  return {};
}

Result<void> check_writer(const Transaction& tx, const BeginRaise& raise, const ChunkRecord& chunk) {
  if (!raise.session) return {};
  if (is_read_only(tx, raise.chunk, chunk)) return chunk_conflict(raise.chunk, "several files share it");
  if (!tx.is_alive(raise.session)) return Error(ErrorCode::kSessionEnded, to_string(raise.session));
  if (chunk.state == ChunkState::kOpen && chunk.session != raise.session) {
    return Error(ErrorCode::kBusy, "open for writing in session " + to_string(chunk.session));
  }
  if (raise.survivors.size() + raise.joiners.size() < chunk.min_copies) return ErrorCode::kTooFewReplicas;
  return {};
}

Result<void> check_finish(const Transaction& tx, const FinishRaise& raise, const ChunkRecord& chunk) {
  if (!chunk.pending || chunk.pending->version != raise.version)
    return chunk_conflict(raise.chunk, "this version bump is not pending");
  std::set<ServerId> seen;
  uint32_t copies = 0;
  for (const ReplicaSpec& replica : raise.replicas) {
    const bool member =
        contains(chunk.pending->survivors, replica.server) || contains(chunk.pending->joiners, replica.server);
    if (!member || !seen.insert(replica.server).second)
      return Error(ErrorCode::kInvalid, "a server is listed twice, or does not take part in the version bump");
    if (replica.state != ReplicaState::kCurrent && (raise.seal || replica.state != ReplicaState::kJoining)) {
      return Error(ErrorCode::kInvalid, "a replica is not a complete copy");
    }
    copies += replica.state == ReplicaState::kCurrent;
  }
  if (copies == 0) return ErrorCode::kTooFewReplicas;
  // The parts are deleted next.
  if (chunk.is_coded() && copies < std::min(chunk.min_copies, chunk.goal_now().copies()))
    return ErrorCode::kTooFewReplicas;
  if (raise.seal) return {};
  if (!chunk.pending->session) return Error(ErrorCode::kInvalid, "the chunk has no writer, so it must be sealed");
  if (!tx.is_alive(chunk.pending->session)) return Error(ErrorCode::kSessionEnded, to_string(chunk.pending->session));
  if (raise.replicas.size() < chunk.min_copies) return ErrorCode::kTooFewReplicas;
  return {};
}

// A mount commits writes within a second, as long as the masters answer.
constexpr FileTime kUnsaidTime = 1'000'000'000;

// Adds data that a writer has made durable without reporting it (CommitOp::stays_ahead). The time of the last write is
// unknown. It is later than the last commit, by kUnsaidTime at most, so the file's time advances by that.
void take_unsaid(InodeRecord& inode, uint64_t end) {
  Attributes& a = inode.attributes;
  a.size = std::max(a.size, end);
  a.mtime = std::min(a.mtime, INT64_MAX - kUnsaidTime) + kUnsaidTime;  // programs can set any time
  a.ctime = std::max(a.ctime, a.mtime);
  ++a.data_change;
  ++a.change;
}

}  // namespace

// Data that a writer has left within the committed size belongs to the file, and counts as allocated. Data past that
// size does not, unless the writer was ahead of its commits: it reads as zeros if the file grows. This also holds if
// the session is still alive, because it can no longer commit the data (check_ownership in commit.cc).
void recover_ref(Transaction& tx, ChunkId id, const ChunkRecord& before, uint32_t length, uint32_t allocated_bytes) {
  if (before.refs == 0 || before.state != ChunkState::kOpen) return;
  std::optional<InodeRecord> inode = tx.inode(before.owner);
  std::optional<ChunkRef> ref;
  if (inode) ref = tx.ref(before.owner, before.index);
  if (!ref || ref->chunk != id || !alive(*inode, before.index, *ref)) return;
  const FileBytes bytes = bytes_of(*inode);
  allocate_ref(tx, *inode, *ref, allocated_bytes);
  const uint64_t start = before.index * kChunkSizeBytes;
  if (inode->attributes.writer_ahead) take_unsaid(*inode, start + std::min(length, ref->limit));
  const uint64_t end = inode->attributes.size > start ? inode->attributes.size - start : 0;
  if (end < length) limit_ref(tx, *inode, *ref, static_cast<uint32_t>(end));
  // No version is kept: this only records what the chunk has contained all along.
  tx.put(keys::ref(before.owner, before.index), encode(*ref));
  count_reserved(tx, *inode, bytes);
  tx.put_inode(*inode);
  if (inode->attributes.writer_ahead || !tx.is_alive(before.session)) note_recovered_data(tx, before.owner);
}

Reply apply_command(Transaction& tx, const BeginRaise& raise) {
  std::optional<ChunkRecord> before = tx.chunk(raise.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (before->version != raise.expected_version || before->state != raise.expected_state) {
    return chunk_conflict(raise.chunk, "version or state has changed");
  }
  if ((before->pending ? before->pending->version : 0) != raise.expected_pending) {
    return chunk_conflict(raise.chunk, "another version bump is pending");
  }
  if (Result<void> allowed = check_writer(tx, raise, *before); !allowed) return allowed.error();
  if (Result<void> allowed = check_members(tx, raise, *before); !allowed) return allowed.error();

  std::optional<ClusterRecord> cluster = tx.cluster();
  const bool restoring = cluster && cluster->restore && !cluster->restore->finished;
  if (restoring)
    return Error(ErrorCode::kOverload,
                 "the metadata was restored: some chunkservers have not reported their chunks yet");
  ChunkRecord after = *before;
  // A replica may have recorded any version that was ever begun, so the new one must be above all of them.
  const uint64_t floor = cluster ? cluster->version_floor : 0;
  after.highest_version = std::max({before->version, before->highest_version, floor}) + 1;
  after.pending = PendingRaise{after.highest_version, raise.session, raise.survivors, raise.joiners};
  if (!before->is_coded()) become_replicated(after);  // a writer does not wait for unfinished parts
  write_chunk(tx, raise.chunk, &*before, after);
  // A joiner of the version bump that this one replaces may already have data.
  if (before->pending) {
    for (ServerId joiner : before->pending->joiners) {
      if (!contains(raise.joiners, joiner)) add_garbage(tx, joiner, raise.chunk, before->pending->version);
    }
  }
  return ReplyBody{RaiseBegun{after.highest_version}};
}

Reply apply_command(Transaction& tx, const FinishRaise& raise) {
  std::optional<ChunkRecord> before = tx.chunk(raise.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (Result<void> allowed = check_finish(tx, raise, *before); !allowed) return allowed.error();

  ChunkRecord after = *before;
  after.version = raise.version;
  after.sequence = std::max(after.sequence, raise.sequence);
  after.pending.reset();
  become_replicated(after);
  after.replicas.clear();
  for (const ReplicaSpec& replica : raise.replicas) {
    std::optional<ServerRecord> server = tx.server(replica.server);
    if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(replica.server));
    after.replicas.push_back(make_replica(replica, *server));
    // Garbage has an older version. An order to delete that does not affect the new one.
    remove_garbage(tx, replica.server, raise.chunk);
  }
  if (raise.seal) {
    after.state = ChunkState::kSealed;
    after.length = raise.seal->length;
    after.allocated_bytes = raise.seal->allocated_bytes;
    recover_ref(tx, raise.chunk, *before, raise.seal->length, raise.seal->allocated_bytes);
  } else {
    after.state = ChunkState::kOpen;
    after.session = before->pending->session;
  }
  write_chunk(tx, raise.chunk, &*before, after);

  std::set<ServerId> left;
  for (const ReplicaRecord& replica : before->replicas)
    left.insert(replica.server);
  left.insert(before->pending->joiners.begin(), before->pending->joiners.end());
  for (ServerId server : left) {
    if (after.replica_on(server) == nullptr) add_garbage(tx, server, raise.chunk, raise.version);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const AbandonRaise& raise) {
  std::optional<ChunkRecord> before = tx.chunk(raise.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (!before->pending || before->pending->version != raise.version) {
    return chunk_conflict(raise.chunk, "this version bump is not pending");
  }
  ChunkRecord after = *before;
  after.pending.reset();
  write_chunk(tx, raise.chunk, &*before, after);
  for (ServerId joiner : before->pending->joiners) {
    if (after.replica_on(joiner) == nullptr) add_garbage(tx, joiner, raise.chunk, raise.version);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const PassChunk& pass) {
  std::optional<ChunkRecord> before = tx.chunk(pass.chunk);
  if (!before) return ErrorCode::kNotFound;
  const bool same = before->version == pass.version && before->session == pass.from && !before->pending;
  if (!same || before->refs == 0) return chunk_conflict(pass.chunk, "version, writer or state has changed");
  if (before->goal_now().copies() < before->goal.copies()) return chunk_conflict(pass.chunk, "it has its cold goal");
  if (is_read_only(tx, pass.chunk, *before)) return chunk_conflict(pass.chunk, "several files share it");
  if (!before->redundancy().all_usable()) return chunk_conflict(pass.chunk, "a replica is not a complete copy");
  if (before->redundancy().is_under_minimum()) return ErrorCode::kTooFewReplicas;
  if (!tx.is_alive(pass.to)) return Error(ErrorCode::kSessionEnded, to_string(pass.to));

  ChunkRecord after = *before;
  after.state = ChunkState::kOpen;
  after.session = pass.to;
  for (ReplicaRecord& replica : after.replicas) {
    std::optional<ServerRecord> server = tx.server(replica.server);
    if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(replica.server));
    // If the server's machine has restarted since, it has lost nothing, because everything was on disk.
    replica = make_replica({.server = replica.server, .state = replica.state}, *server);
  }
  write_chunk(tx, pass.chunk, &*before, after);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const SealChunk& seal) {
  std::optional<ChunkRecord> before = tx.chunk(seal.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (before->version != seal.version || before->state != ChunkState::kOpen) {
    return chunk_conflict(seal.chunk, "version or state has changed");
  }
  if (before->pending) return chunk_conflict(seal.chunk, "a version bump is pending");
  if (before->refs == 0) return chunk_conflict(seal.chunk, "no file uses it yet");
  if (!before->redundancy().all_usable()) return chunk_conflict(seal.chunk, "a replica is not a complete copy");

  ChunkRecord after = *before;
  after.state = ChunkState::kSealed;
  after.length = seal.length;
  after.allocated_bytes = seal.allocated_bytes;
  write_chunk(tx, seal.chunk, &*before, after);
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
