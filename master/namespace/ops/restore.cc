// The state after a recovery from a metadata dump, when chunkservers may be newer. No number is assigned twice, no
// chunk that only servers know is removed, and the newest version of a chunk on the servers is the right one.
#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/units.h"
#include "common/namespace/attribute_changes.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/census/census.h"
#include "master/namespace/changes/change_lists.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/lost_since_dump.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {
namespace {

constexpr std::string_view kRestoreProgram = "restore";  // of the session that owns the chunks to recover

ReplicaRecord replica_of(const AdoptReplicas& adopt, const AdoptReplicas::Item& item, const ServerRecord& server) {
  ReplicaRecord replica = make_replica({adopt.server, ReplicaState::kCurrent, adopt.incarnation}, server);
  if (item.verified == 0) replica.boots = 0;
  return replica;
}

// These records do not contain the version bump that made this version, nor which replicas took part. Recovery
// determines the right data.
void adopt_newer(ChunkRecord& chunk, const AdoptReplicas::Item& item, ReplicaRecord replica, SessionId session) {
  if (chunk.parts && chunk.parts->version < item.version) become_replicated(chunk);
  chunk.version = item.version;
  chunk.highest_version = std::max(chunk.highest_version, item.version);
  chunk.pending.reset();
  chunk.state = ChunkState::kOpen;
  chunk.session = session;
  chunk.length = item.length;
  chunk.sequence = 0;  // it may have been coded and decoded since
  chunk.replicas = {replica};
}

// If the chunk is sealed according to its record, only a replica that its server has sealed, too, is certainly equal to
// the others. Another one may have been left out by a recovery.
void adopt_equal(ChunkRecord& chunk, const AdoptReplicas::Item& item, ReplicaRecord replica) {
  auto named = std::ranges::find(chunk.replicas, replica.server, &ReplicaRecord::server);
  const bool whole = chunk.state == ChunkState::kOpen ||
                     (item.state == ChunkState::kSealed && (chunk.length == 0 || chunk.length == item.length));
  if (!whole || chunk.is_coded()) return;
  if (named == chunk.replicas.end()) {
    if (chunk.replicas.size() < kMaxGoal) chunk.replicas.push_back(replica);
  } else if (named->state != ReplicaState::kCurrent && named->state != ReplicaState::kBad) {
    *named = replica;
  }
}

// A single replica need not be made equal to others, so the chunk is sealed immediately. Repair copies it.
void adopt_late(Transaction& tx, const ChunkRecord& before, const AdoptReplicas::Item& item, ReplicaRecord replica) {
  ChunkRecord after = before;
  adopt_newer(after, item, replica, SessionId{});
  become_replicated(after);
  after.state = ChunkState::kSealed;
  if (before.state == ChunkState::kOpen || before.length != item.length) {
    // It was written after the dump. The command does not tell how much of it is holes.
    ChunkRecord written = before;
    written.state = ChunkState::kOpen;
    after.allocated_bytes = static_cast<uint32_t>(whole_blocks(item.length));
    recover_ref(tx, item.chunk, written, after.length, after.allocated_bytes);
  }
  write_chunk(tx, item.chunk, &before, after);
  remove_garbage(tx, replica.server, item.chunk);
}

Reply adopt_late_replicas(Transaction& tx, const AdoptReplicas& adopt) {
  const std::optional<ClusterRecord> cluster = tx.cluster();
  const std::optional<ServerRecord> server = tx.server(adopt.server);
  if (!cluster || !server) return Error(ErrorCode::kNotFound, "server " + to_string(adopt.server));
  for (const AdoptReplicas::Item& item : adopt.chunks) {
    const std::optional<ChunkRecord> chunk = tx.chunk(item.chunk);
    if (!chunk || item.complete == 0) continue;
    if (!takes_late_replica(*cluster, tx.counters().level, *chunk, item.version)) continue;
    const std::optional<GarbageRecord> garbage = tx.garbage(adopt.server, item.chunk);
    if (garbage && garbage->version >= item.version) continue;  // an order to delete it may be under way
    adopt_late(tx, *chunk, item, replica_of(adopt, item, *server));
  }
  return ReplyBody{EmptyReply{}};
}

// True if a session could still create this inode without asking when the dump was made.
bool was_promised(const Transaction& tx, InodeId id) {
  return std::ranges::any_of(tx.sessions_before(), [id](const auto& entry) { return entry.second.numbers.has(id); });
}

Result<InodeRecord> make_found_file(Transaction& tx, const AttachFound& found) {
  const InodeId id = found.inode;
  const bool has_remains =
      tx.has_prefix(keys::prefix(keys::Kind::kRef, id.value)) || tx.has_prefix(keys::versions(keys::inode(id)));
  if (has_remains || (id.value < found.next_inode && !was_promised(tx, id)))
    return Error(ErrorCode::kStale, "inode " + to_string(id) + " was removed");
  if (id.value >= tx.counters().next_inode) return Error(ErrorCode::kInvalid, "inode " + to_string(id));
  Result<InodeRecord> folder = lost_and_found(tx);
  if (!folder) return folder;
  InodeRecord made = add_found(tx, *folder, "inode-" + to_string(id), id, FileType::kRegular);
  ++tx.counters().inodes;
  return made;
}

// A file from O_TMPFILE may have got a name after the dump. Without one, it would end with its session.
bool name_if_never_named(Transaction& tx, InodeId id) {
  const std::optional<OrphanRecord> orphan = tx.orphan(id);
  std::optional<InodeRecord> inode = tx.inode(id);
  if (!inode || !orphan || !orphan->never_named) return false;
  const std::string name = "inode-" + to_string(id);
  Result<InodeRecord> folder = lost_and_found(tx);
  if (!folder || find_entry(tx, *folder, name)) return false;
  forget_orphan(tx, id);
  const FileTime now = tx.context().wall_ns;
  add_link(inode->attributes, now);
  add_name(folder->attributes, FileType::kRegular, now);
  gain_name(tx, *inode, add_entry(tx, *folder, name, id, FileType::kRegular));
  tx.put_inode(*inode);
  tx.put_inode(*folder);
  return true;
}

// The file ends with the found chunk if that reaches past its end, or replaces a chunk with which it ended.
uint64_t size_with(const Transaction& tx, const InodeRecord& inode, const AttachFound& found) {
  const uint64_t size = inode.attributes.size;
  const uint64_t start = found.index * kChunkSizeBytes;
  const std::optional<ChunkRef> ref = tx.ref(found.inode, found.index);
  const std::optional<ChunkRecord> old = ref && alive(inode, found.index, *ref) ? tx.chunk(ref->chunk) : std::nullopt;
  const bool ended_here = old && start + std::min(old->length, ref->limit) >= size;
  return ended_here && found.length > 0 ? start + found.length : std::max(size, start + found.length);
}

// Snapshots that show a chunk which was written afterwards had been deleted, and their data may be gone. They get a
// chunk without replicas, so that readers get an error instead of the later data.
void lose_in_snapshots(Transaction& tx, const ChunkRecord& chunk, ChunkRef ref) {
  ref.chunk = ChunkId{tx.counters().next_chunk++};
  write_chunk(tx, ref.chunk, nullptr,
              {.state = ChunkState::kSealed,
               .version = kFirstVersion,
               .highest_version = kFirstVersion,
               .goal = chunk.goal,
               .min_copies = chunk.min_copies,
               .length = chunk.length,
               .owner = chunk.owner,
               .index = chunk.index});
  keep_ref(tx, chunk.owner, chunk.index, ref);
}

// Whether an open chunk was certainly written after its ref got its limit. A writer's record may lack writes from
// before the truncation. But a chunk that an earlier recovery has opened has the length of a replica.
bool is_rewritten(const Transaction& tx, const AttachFound& found, const ChunkRecord& chunk) {
  const std::optional<SessionRecord> owner = tx.session(chunk.session);
  return owner && owner->program == kRestoreProgram && found.length != chunk.length;
}

// For a chunk of the dump that was written afterwards. `session` owns the chunks to recover.
Reply follow_writes(Transaction& tx, const AttachFound& found, const ChunkRecord& chunk, SessionId session) {
  std::optional<InodeRecord> inode = tx.inode(found.inode);
  std::optional<ChunkRef> ref = tx.ref(found.inode, found.index);
  const bool is_there = inode && ref && ref->chunk == found.chunk && alive(*inode, found.index, *ref);
  if (!is_there || found.length == 0 || chunk.shared || chunk.version == 0)
    return Error(ErrorCode::kStale, "chunk " + to_string(found.chunk) + " already belongs to a file");
  Attributes& a = inode->attributes;
  const FileBytes bytes = bytes_of(*inode);
  const bool is_in_snapshot = is_frozen(tx, found.inode, *ref);
  if (chunk.state == ChunkState::kOpen && (is_in_snapshot || !is_rewritten(tx, found, chunk))) {
    // The writes may be older than a truncation or a snapshot, so the ref stays as it is.
    a.size = std::max(a.size, found.index * kChunkSizeBytes + std::min(found.length, ref->limit));
  } else {
    a.size = size_with(tx, *inode, found);
    if (is_in_snapshot) lose_in_snapshots(tx, chunk, *ref);
    ref->limit = UINT32_MAX;  // a writer first cuts the chunk off there
    ref->since = current_stamp(tx);
    allocate_ref(tx, *inode, *ref, found.allocated_bytes);
    tx.put(keys::ref(found.inode, found.index), encode(*ref));
    // Writes under the recorded version need a recovery, too ("Versions" 14).
    ChunkRecord opened = chunk;
    opened.state = ChunkState::kOpen;
    opened.session = session;
    if (!chunk.parts && !chunk.pending) write_chunk(tx, found.chunk, &chunk, opened);
  }
  count_reserved(tx, *inode, bytes);
  touch_content(*inode, tx.context().wall_ns);
  tx.put_inode(*inode);
  return ReplyBody{EmptyReply{}};
}

// Makes a file of a found chunk that has lost its place to another one. It may be the newer of the two.
bool set_aside(Transaction& tx, const ChunkRef& ref, const ChunkRecord& chunk) {
  Result<InodeRecord> folder = lost_and_found(tx);
  const std::string name =
      "inode-" + to_string(chunk.owner) + ".index-" + std::to_string(chunk.index) + "." + to_string(ref.chunk);
  if (!folder || find_entry(tx, *folder, name)) return false;
  ChunkRecord moved = chunk;
  moved.owner = InodeId{tx.counters().next_inode++};
  moved.index = 0;
  InodeRecord file = add_found(tx, *folder, name, moved.owner, FileType::kRegular);
  ++tx.counters().inodes;
  write_chunk(tx, ref.chunk, &chunk, moved);
  ChunkRef own{.chunk = ref.chunk, .cold_goal = ref.cold_goal};
  allocate_ref(tx, file, own, ref.allocated_bytes);
  tx.put_ref(moved.owner, 0, own);
  file.chunk_count = 1;
  file.cold_goal = ref.cold_goal;
  file.attributes.goal = chunk.goal;
  file.attributes.min_copies = std::min(file.attributes.min_copies, chunk.goal.copies());
  file.attributes.size = chunk.length;
  tx.put_inode(file);
  return true;
}

// Removes the chunk at that place of the file, unless it is newer than `found`.
Result<void> clear_place(Transaction& tx, InodeRecord& inode, uint64_t index, ChunkId found, bool was_granted) {
  const InodeId id = inode.attributes.inode;
  std::optional<ChunkRef> ref = tx.ref(id, index);
  if (!ref) return {};
  // Mounts get their chunks in advance, so ids give only a rough order. A chunk that was still unused in the dump is
  // newer than all chunks of the dump's files. Only found chunks have version 0.
  std::optional<ChunkRecord> chunk = tx.chunk(ref->chunk);
  const bool is_newer = found > ref->chunk || (was_granted && chunk && chunk->version != 0);
  if (alive(inode, index, *ref) && !is_newer)
    return Error(ErrorCode::kStale, "the file has a newer chunk at this position");
  // A dead ref that a large truncate has left is counted until it is removed, too.
  --inode.chunk_count;
  inode.attributes.allocated_bytes -= ref->allocated_bytes;
  tx.counters().allocated_bytes -= ref->allocated_bytes;
  keep_ref(tx, id, index, *ref);
  tx.erase(keys::ref(id, index));
  chunk = tx.chunk(ref->chunk);  // a snapshot may just have got a reference
  if (!chunk) return {};
  if (chunk->refs == 1) {
    const bool is_kept = chunk->version == 0 && chunk->length > 0 && set_aside(tx, *ref, *chunk);
    if (!is_kept) forget_chunk(tx, ref->chunk, *chunk);
  } else {
    unreference_chunk(tx, *ref);
  }
  return {};
}

// The version is 0, below all existing ones, so the reports of the servers replace it.
ChunkRecord record_of(const AttachFound& found, const Attributes& file, SessionId session) {
  return {.state = ChunkState::kOpen,
          .session = session,
          .refs = 1,
          .goal = file.goal,
          .min_copies = file.min_copies,
          .length = found.length,
          .allocated_bytes = found.allocated_bytes,
          .owner = found.inode,
          .index = found.index};
}

// A writer's private copy of a shared chunk gets its id before its record. If the dump was made in between, the copy
// looks like a removed chunk, so it is only set aside.
bool keep_if_private_copy(Transaction& tx, const AttachFound& found, SessionId session) {
  const std::optional<InodeRecord> inode = tx.inode(found.inode);
  const std::optional<ChunkRef> ref = tx.ref(found.inode, found.index);
  if (!inode || !ref || !alive(*inode, found.index, *ref) || ref->chunk > found.chunk) return false;
  const std::optional<ChunkRecord> source = tx.chunk(ref->chunk);
  if (!source || found.length == 0 || (!source->shared && !is_frozen(tx, found.inode, *ref))) return false;
  const ChunkRecord copy = record_of(found, inode->attributes, session);
  write_chunk(tx, found.chunk, nullptr, copy);
  if (set_aside(tx, {.chunk = found.chunk, .allocated_bytes = found.allocated_bytes}, copy)) return true;
  forget_chunk(tx, found.chunk, copy);
  return false;
}

}  // namespace

Result<ClusterRecord> restoring_cluster(const Transaction& tx) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || !cluster->restore || cluster->restore->finished)
    return Error(ErrorCode::kConflict, "no restored metadata is being compared with the chunkservers");
  return std::move(*cluster);
}

Reply apply_command(Transaction& tx, const BeginRestore& begin) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster) return ErrorCode::kUnavailable;
  for (const auto& [id, session] : tx.sessions_before()) {
    if (!session.ended) end_session(tx, id, session);
  }
  CounterRecord& counters = tx.counters();
  counters.next_inode = std::max(counters.next_inode, begin.first);
  counters.next_chunk = std::max(counters.next_chunk, begin.first);
  counters.next_session = std::max(counters.next_session, begin.first);
  // Programs may have files open in snapshots that are newer than the dump. A new snapshot in the same slot would
  // answer for them. The distance varies, because the dump may be restored again.
  counters.trees.last_epoch += kSnapshotSlots / 4 + begin.first % (kSnapshotSlots / 2 - 1);
  // An earlier recovery that was not accepted ends here.
  if (cluster->restore) push_work(tx, {.kind = WorkRecord::Kind::kEndSession, .session = cluster->restore->session});
  // An ended session that owns the chunks to recover. It is not cleaned up before AcceptRestore.
  const SessionId owner{counters.next_session++};
  tx.put_session(owner, SessionRecord{.host = {},
                                      .mountpoint = {},
                                      .program = std::string(kRestoreProgram),
                                      .opened_ms = counters.log_time_ms,
                                      .renewed_ms = counters.log_time_ms,
                                      .ended = true});
  void_census(tx);
  doubt_mirrors(tx);
  restart_lists(tx, begin.first);
  cluster->keys.clear();
  cluster->version_floor = std::max(cluster->version_floor, begin.first);
  cluster->restore = RestoreRecord{
      .source = begin.source, .taken_ns = static_cast<int64_t>(begin.taken_ns), .session = owner, .finished = false};
  tx.put(keys::cluster(), encode(*cluster));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const AdoptReplicas& adopt) {
  Result<ClusterRecord> cluster = restoring_cluster(tx);
  if (!cluster && tx.counters().needs_level_12) return adopt_late_replicas(tx, adopt);
  if (!cluster) return cluster.error();
  std::optional<ServerRecord> server = tx.server(adopt.server);
  if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(adopt.server));
  for (const AdoptReplicas::Item& item : adopt.chunks) {
    std::optional<ChunkRecord> before = tx.chunk(item.chunk);
    if (!before || before->refs == 0) continue;
    ChunkRecord after = *before;
    if (item.version > after.version && item.complete != 0) {
      adopt_newer(after, item, replica_of(adopt, item, *server), cluster->restore->session);
    } else if (item.version == after.version && item.complete != 0) {
      adopt_equal(after, item, replica_of(adopt, item, *server));
    } else {
      for (ReplicaRecord& replica : after.replicas) {
        const bool old = replica.server == adopt.server && replica.state == ReplicaState::kCurrent;
        if (old) replica.state = ReplicaState::kMissing;
      }
    }
    if (after == *before) continue;
    write_chunk(tx, item.chunk, &*before, after);
    if (after.replica_on(adopt.server) != nullptr) remove_garbage(tx, adopt.server, item.chunk);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const FinishRestore&) {
  Result<ClusterRecord> cluster = restoring_cluster(tx);
  if (!cluster) return cluster.error();
  cluster->restore->finished = true;
  tx.put(keys::cluster(), encode(*cluster));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const AcceptRestore&) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || !cluster->restore)
    return Error(ErrorCode::kNotFound, "no restored metadata is waiting to be accepted");
  if (!cluster->restore->finished)
    return Error(ErrorCode::kBusy, "some chunkservers have not reported their chunks yet");
  push_work(tx, {.kind = WorkRecord::Kind::kEndSession, .session = cluster->restore->session});
  cluster->restore.reset();
  tx.put(keys::cluster(), encode(*cluster));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const AttachFound& found) {
  Result<ClusterRecord> cluster = restoring_cluster(tx);
  if (!cluster) return cluster.error();
  if (!found.chunk || found.chunk.value >= tx.counters().next_chunk || found.length > kChunkSizeBytes ||
      found.index >= chunks_in(kMaxFileSizeBytes))
    return Error(ErrorCode::kInvalid, "chunk " + to_string(found.chunk));
  std::optional<ChunkRecord> known = tx.chunk(found.chunk);
  const bool got_name = name_if_never_named(tx, found.inode);
  if (known && known->refs > 0) {
    Reply followed = follow_writes(tx, found, *known, cluster->restore->session);
    if (got_name) return ReplyBody{EmptyReply{}};
    return followed;
  }
  if (!known && found.chunk.value < found.next_chunk) {
    if (keep_if_private_copy(tx, found, cluster->restore->session)) return ReplyBody{EmptyReply{}};
    return Error(ErrorCode::kStale, "chunk " + to_string(found.chunk) + " was removed");
  }
  Result<InodeRecord> inode = find_inode(tx, found.inode);
  if (inode.failed_with(ErrorCode::kStale)) inode = make_found_file(tx, found);
  if (!inode) return inode.error();
  Attributes& a = inode->attributes;
  if (a.type != FileType::kRegular)
    return Error(ErrorCode::kInvalid, "inode " + to_string(found.inode) + " is not a file");
  const uint64_t size = size_with(tx, *inode, found);
  if (Result<void> cleared = clear_place(tx, *inode, found.index, found.chunk, known.has_value()); !cleared)
    return cleared.error();
  if (known) forget_chunk(tx, found.chunk, *known);  // it was only granted when the dump was made
  ChunkRecord chunk = record_of(found, a, cluster->restore->session);
  add_wish(chunk, inode->cold_goal, tx.context().wall_ns);
  write_chunk(tx, found.chunk, nullptr, chunk);
  tx.put_ref(found.inode, found.index,
             {.chunk = found.chunk,
              .allocated_bytes = found.allocated_bytes,
              .epoch = inode->epoch,
              .cold_goal = inode->cold_goal});
  ++inode->chunk_count;
  a.allocated_bytes += found.allocated_bytes;
  tx.counters().allocated_bytes += found.allocated_bytes;
  a.size = size;
  touch_content(*inode, tx.context().wall_ns);
  tx.put_inode(*inode);
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
