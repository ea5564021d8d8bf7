// Which servers have a chunk's replicas: changes by repairs, and reports of the servers.
#include <algorithm>
#include <set>

#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/ops/ops.h"

namespace cairn {
namespace {

// The new set of a sealed chunk, as records.
Result<std::vector<ReplicaRecord>> new_set(const Transaction& tx, const SetReplicas& set, const ChunkRecord& before) {
  std::vector<ReplicaRecord> replicas;
  std::set<ServerId> seen;
  for (const ReplicaSpec& spec : set.replicas) {
    if (!seen.insert(spec.server).second) return Error(ErrorCode::kInvalid, "a server is listed twice");
    if (spec.state == ReplicaState::kJoining)
      return Error(ErrorCode::kInvalid, "a sealed chunk cannot have joining replicas");
    std::optional<ServerRecord> server = tx.server(spec.server);
    if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(spec.server));
    if (before.replica_on(spec.server) == nullptr) {
      // An order to delete this version may be under way. It must be carried out or withdrawn first.
      std::optional<GarbageRecord> garbage = tx.garbage(spec.server, set.chunk);
      if (garbage && garbage->version >= before.version)
        return chunk_conflict(set.chunk, "it is queued for deletion on that server");
    }
    replicas.push_back(make_replica(spec, *server));
  }
  if (replicas.size() > kMaxGoal) return ErrorCode::kInvalid;
  return replicas;
}

// Also an unfinished part, which then never counts.
void mark_part(Transaction& tx, const MarkReplicas& mark, const MarkReplicas::Item& item) {
  const std::optional<ChunkRecord> before = tx.chunk(whole_of(item.chunk));
  if (!before) return;
  ChunkRecord after = *before;
  if (ReplicaRecord* part = find_part(after, item.chunk, mark.server, item.version)) part->state = mark.state;
  if (after != *before) write_chunk(tx, whole_of(item.chunk), &*before, after);
}

// A bad part stays bad, because readers and repairs still use its intact blocks.
void move_part(Transaction& tx, const MoveReplicas& move, const MoveReplicas::Item& item) {
  const std::optional<ChunkRecord> before = tx.chunk(whole_of(item.chunk));
  if (!before || !before->is_coded() || tx.garbage(move.to, item.chunk)) return;
  ChunkRecord after = *before;
  ReplicaRecord* part = find_part(after, item.chunk, move.from, item.version);
  if (part == nullptr) return;
  part->server = move.to;
  if (part->state == ReplicaState::kMissing) part->state = ReplicaState::kCurrent;
  if (after == *before) return;
  write_chunk(tx, whole_of(item.chunk), &*before, after);
  remove_garbage(tx, move.from, item.chunk);  // the part has left with its disk, and may return with it
}

}  // namespace

Reply apply_command(Transaction& tx, const SetReplicas& set) {
  std::optional<ChunkRecord> before = tx.chunk(set.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (before->version != set.expected_version || before->state != ChunkState::kSealed || before->pending ||
      before->is_coded()) {
    return chunk_conflict(set.chunk, "version or state has changed");
  }
  Result<std::vector<ReplicaRecord>> replicas = new_set(tx, set, *before);
  if (!replicas) return replicas.error();
  ChunkRecord after = *before;
  after.replicas = std::move(*replicas);
  if (!before->redundancy().may_become(after.redundancy())) return ErrorCode::kTooFewReplicas;

  write_chunk(tx, set.chunk, &*before, after);
  for (const ReplicaRecord& replica : after.replicas)
    remove_garbage(tx, replica.server, set.chunk);
  for (const ReplicaRecord& replica : before->replicas) {
    if (after.replica_on(replica.server) == nullptr) add_garbage(tx, replica.server, set.chunk, before->version);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const MarkReplica& mark) {
  std::optional<ChunkRecord> before = tx.chunk(mark.chunk);
  if (!before) return ErrorCode::kNotFound;
  const ReplicaRecord* replica = before->replica_on(mark.server);
  if (before->version != mark.expected_version || before->pending || replica == nullptr ||
      replica->state != mark.expected) {
    return chunk_conflict(mark.chunk, "version or replica has changed");
  }
  std::optional<ServerRecord> server = tx.server(mark.server);
  if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(mark.server));
  ChunkRecord after = *before;
  after.replicas[static_cast<size_t>(replica - before->replicas.data())] =
      make_replica({mark.server, mark.state, mark.incarnation}, *server);
  write_chunk(tx, mark.chunk, &*before, after);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const MarkReplicas& mark) {
  if (mark.state != ReplicaState::kBad && mark.state != ReplicaState::kMissing) return ErrorCode::kInvalid;
  for (const MarkReplicas::Item& item : mark.chunks) {
    if (is_part(item.chunk)) {
      mark_part(tx, mark, item);
      continue;
    }
    std::optional<ChunkRecord> before = tx.chunk(item.chunk);
    if (!before || (item.version != 0 && item.version != before->version)) continue;
    ChunkRecord after = *before;
    for (ReplicaRecord& replica : after.replicas) {
      if (replica.server == mark.server) replica.state = mark.state;
    }
    if (after != *before) write_chunk(tx, item.chunk, &*before, after);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const NoteSequences& note) {
  tx.counters().needs_level_11 = true;
  for (const NoteSequences::Item& item : note.chunks) {
    const std::optional<ChunkRecord> before = tx.chunk(item.chunk);
    if (!before || before->version != item.version || before->state != ChunkState::kSealed) continue;
    if (before->sequence >= item.sequence || before->is_coded()) continue;
    ChunkRecord after = *before;
    after.sequence = item.sequence;
    write_chunk(tx, item.chunk, &*before, after);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const MoveReplicas& move) {
  const std::optional<ServerRecord> server = tx.server(move.to);
  if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(move.to));
  for (const MoveReplicas::Item& item : move.chunks) {
    if (is_part(item.chunk)) {
      move_part(tx, move, item);
      continue;
    }
    const std::optional<ChunkRecord> before = tx.chunk(item.chunk);
    if (!before || before->version != item.version) continue;
    // A pending bump may wait for just this replica ("Versions" 17). Masters up to 0.4.0 skip it.
    const bool joins = before->pending && std::ranges::count(before->pending->joiners, move.to) > 0;
    if (before->pending && ((joins && move.from != move.to) || !tx.counters().needs_level_11)) continue;
    // If the new server has garbage of this chunk, that is an older replica of its own.
    const bool has_another = before->replica_on(move.to) != nullptr || tx.garbage(move.to, item.chunk);
    if (move.from != move.to && has_another) continue;
    ChunkRecord after = *before;
    const auto moved = std::ranges::find(after.replicas, move.from, &ReplicaRecord::server);
    if (moved == after.replicas.end()) continue;
    // A replica that was missing together with its disk is as after a restart: anything written since has another
    // version. The leader has verified a bad one, or marks it again.
    const bool is_last = moved->state == ReplicaState::kBad && !before->redundancy().is_readable();
    if (moved->state != ReplicaState::kCurrent && moved->state != ReplicaState::kMissing && !is_last) continue;
    *moved = make_replica({move.to, ReplicaState::kCurrent, move.incarnation}, *server);
    if (item.verified == 0) moved->boots = 0;
    write_chunk(tx, item.chunk, &*before, after);
  }
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
