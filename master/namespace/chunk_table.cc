#include "master/namespace/chunk_table.h"

#include <algorithm>

#include "master/namespace/census/census.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/trees/history.h"

namespace cairn {
namespace {

void put_garbage(Transaction& tx, ServerId server, ChunkId chunk, const GarbageRecord& garbage) {
  tx.put(keys::garbage(server, chunk), encode(garbage));
  tx.put(keys::garbage_due(server, garbage.due_ms, chunk), {});
}

// For a server that the chunk's record names as a replica. Such a server has no garbage of the chunk, because whatever
// makes a replica removes it (remove_garbage()), and none is queued for a replica. So this skips the lookup: three
// lookups through all tables cost more than the rest of removing a small file.
void add_first_garbage(Transaction& tx, ServerId server, ChunkId chunk, uint64_t version) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || !tx.server(server)) return;  // as in add_garbage
  ++tx.counters().garbage;
  put_garbage(tx, server, chunk, {version, tx.counters().log_time_ms + cluster->delete_grace_ms});
}

}  // namespace

uint64_t& counter_of(CounterRecord& counters, Redundancy::Level level) {
  switch (level) {
    case Redundancy::Level::kUnreadable:
      return counters.lost;
    case Redundancy::Level::kAtRisk:
      return counters.one_copy;
    case Redundancy::Level::kUnderGoal:
      return counters.under_goal;
    case Redundancy::Level::kOverGoal:
      return counters.over_goal;
    case Redundancy::Level::kAtGoal:
      break;
  }
  return counters.healthy;
}

void count_chunk(CounterRecord& counters, const ChunkRecord& chunk, int64_t by) {
  auto add = [by](uint64_t& counter) { counter += static_cast<uint64_t>(by); };
  if (chunk.refs == 0) {
    add(counters.granted);
    return;
  }
  add(counters.chunks);
  if (chunk.state == ChunkState::kOpen) add(counters.open);
  add(counter_of(counters, chunk.redundancy().level()));
  if (chunk.parts || !chunk.cold.wishes.empty()) counters.cold.add(cold_counters_of(chunk), by);
}

Error chunk_conflict(ChunkId chunk, const char* what) {
  return Error(ErrorCode::kConflict, "chunk " + to_string(chunk) + ": " + what);
}

bool needs_attention(const ChunkRecord& chunk) {
  if (chunk.pending) return true;
  if (chunk.refs == 0) return false;
  return !chunk.redundancy().is_in_order();
}

static void write_record_and_indexes(Transaction& tx, ChunkId id, const ChunkRecord* before, const ChunkRecord& after) {
  if (before != nullptr) {
    count_chunk(tx.counters(), *before, -1);
    for (const ReplicaRecord& piece : before->pieces()) {
      if (piece.server && !after.is_on(piece.server)) tx.erase(keys::server_chunk(piece.server, id));
    }
  }
  count_chunk(tx.counters(), after, 1);
  follow_in_census(tx, id, before, &after);
  for (const ReplicaRecord& piece : after.pieces()) {
    if (piece.server && (before == nullptr || !before->is_on(piece.server)))
      tx.put(keys::server_chunk(piece.server, id), {});
  }
  if (after.parts || (before != nullptr && before->parts)) settle_part_garbage(tx, id, before, &after);

  const bool attention_before = before != nullptr && needs_attention(*before);
  if (needs_attention(after) != attention_before) tx.set_present(keys::attention(id), !attention_before);

  const SessionId opened_before =
      before != nullptr && before->state == ChunkState::kOpen ? before->session : SessionId{};
  const SessionId opened_after = after.state == ChunkState::kOpen ? after.session : SessionId{};
  if (opened_before != opened_after) {
    if (opened_before) tx.erase(keys::open_chunk(opened_before, id));
    if (opened_after) tx.put(keys::open_chunk(opened_after, id), {});
  }
  tx.put(keys::chunk(id), encode(after));
}

// A leader that continues from a copy of its memory repeats its random numbers, but not its times.
uint64_t new_seal_mark(const LogContext& context) {
  return std::max<uint64_t>(context.seed ^ static_cast<uint64_t>(context.wall_ns), 1);
}

static bool needs_seal_mark(const Transaction& tx, const ChunkRecord* before, const ChunkRecord& after) {
  if (after.state != ChunkState::kSealed || (before != nullptr && before->state == ChunkState::kSealed)) return false;
  const std::optional<ClusterRecord> cluster = tx.cluster();
  return cluster && cluster->first_seal_mark != 0;
}

// Sealing gives the chunk a new mark. Opening or sealing restarts its age. Only opening makes the chunk warm, so one
// that --now made cold while it was open stays cold.
void write_chunk(Transaction& tx, ChunkId id, const ChunkRecord* before, const ChunkRecord& after) {
  const bool marked = needs_seal_mark(tx, before, after);
  const bool aged = !after.cold.wishes.empty() && before != nullptr && before->state != after.state;
  if (!marked && !aged) return write_record_and_indexes(tx, id, before, after);
  ChunkRecord changed = after;
  if (marked) changed.seal_mark = new_seal_mark(tx.context());
  if (aged) changed.cold.since_s = cold_seconds(tx.context().wall_ns);
  if (aged && after.state == ChunkState::kOpen) changed.cold.stage = ColdStage::kWarm;
  write_record_and_indexes(tx, id, before, changed);
}

Result<ChunkGrant> grant_chunk(Transaction& tx, ChunkRecord chunk, const std::vector<ServerId>& servers) {
  ChunkGrant grant{
      .chunk = ChunkId{tx.counters().next_chunk++}, .version = kFirstVersion, .min_copies = chunk.min_copies};
  chunk.version = chunk.highest_version = kFirstVersion;
  for (ServerId server : servers) {
    std::optional<ServerRecord> record = tx.server(server);
    if (!record) return Error(ErrorCode::kNotFound, "server " + to_string(server));
    if (chunk.replica_on(server) != nullptr) return Error(ErrorCode::kInvalid, "a server is listed twice");
    chunk.replicas.push_back(make_replica({.server = server}, *record));
    grant.replicas.push_back({server, record->address});
  }
  write_chunk(tx, grant.chunk, nullptr, chunk);
  return grant;
}

void forget_chunk(Transaction& tx, ChunkId id, const ChunkRecord& chunk) {
  count_chunk(tx.counters(), chunk, -1);
  follow_in_census(tx, id, &chunk, nullptr);
  for (const ReplicaRecord& piece : chunk.pieces())
    tx.erase(keys::server_chunk(piece.server, id));
  if (needs_attention(chunk)) tx.erase(keys::attention(id));
  if (chunk.state == ChunkState::kOpen) tx.erase(keys::open_chunk(chunk.session, id));
  tx.erase(keys::chunk(id));
}

void remove_chunk(Transaction& tx, ChunkId id, const ChunkRecord& chunk) {
  const uint64_t version = std::max(chunk.version, chunk.highest_version);
  for (const ReplicaRecord& replica : chunk.replicas)
    add_first_garbage(tx, replica.server, id, version);
  if (chunk.pending) {
    for (ServerId joiner : chunk.pending->joiners)
      add_garbage(tx, joiner, id, version);
  }
  if (chunk.parts) settle_part_garbage(tx, id, &chunk, nullptr);
  forget_chunk(tx, id, chunk);
}

void reference_chunk(Transaction& tx, const ChunkRef& ref) {
  const ChunkId id = ref.chunk;
  const std::optional<ChunkRecord> before = tx.chunk(id);
  if (!before) return;  // damaged
  ChunkRecord after = *before;
  ++after.refs;
  after.shared = true;
  add_wish(after, ref.cold_goal, tx.context().wall_ns);
  write_chunk(tx, id, &*before, after);
}

void unreference_chunk(Transaction& tx, const ChunkRef& ref) {
  const ChunkId id = ref.chunk;
  std::optional<ChunkRecord> chunk = tx.chunk(id);
  if (!chunk) return;
  if (chunk->refs <= 1) {  // 0: damaged
    remove_chunk(tx, id, *chunk);
    return;
  }
  ChunkRecord after = *chunk;
  --after.refs;
  drop_wish(after, ref.cold_goal);
  write_chunk(tx, id, &*chunk, after);
}

void drop_ref(Transaction& tx, InodeId id, InodeRecord* inode, uint64_t index, const ChunkRef& ref) {
  keep_ref(tx, id, index, ref);
  tx.erase(keys::ref(id, index));
  unreference_chunk(tx, ref);
  if (inode == nullptr) return;
  // Wrong counts are for `cairn fsck` to correct. A CHECK would end every master, and again at each start.
  if (inode->chunk_count > 0) --inode->chunk_count;
  const uint64_t allocated = std::min<uint64_t>(ref.allocated_bytes, inode->attributes.allocated_bytes);
  inode->attributes.allocated_bytes -= allocated;
  tx.counters().allocated_bytes -= allocated;
}

ReplicaRecord make_replica(const ReplicaSpec& spec, const ServerRecord& server) {
  const bool same_process = spec.incarnation == 0 || spec.incarnation == server.incarnation;
  return ReplicaRecord{spec.server, spec.state, same_process ? server.boots : 0};
}

void add_garbage(Transaction& tx, ServerId server, ChunkId chunk, uint64_t version) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || !tx.server(server)) return;  // a removed server gets no orders
  GarbageRecord garbage{version, tx.counters().log_time_ms + cluster->delete_grace_ms};
  if (std::optional<GarbageRecord> queued = tx.garbage(server, chunk)) {
    if (version <= queued->version) return;  // queued already: its grace time continues
    tx.erase(keys::garbage_due(server, queued->due_ms, chunk));
  } else {
    ++tx.counters().garbage;
  }
  put_garbage(tx, server, chunk, garbage);
}

void remove_garbage(Transaction& tx, ServerId server, ChunkId chunk) {
  std::optional<GarbageRecord> queued = tx.garbage(server, chunk);
  if (!queued) return;
  tx.erase(keys::garbage(server, chunk));
  tx.erase(keys::garbage_due(server, queued->due_ms, chunk));
  --tx.counters().garbage;
}

// A pending version bump does not matter to other servers: nothing is written before it has finished.
bool can_reuse(const ChunkRecord& chunk, ChunkId id, ServerId server) {
  if (chunk.refs == 0 || is_part(id) != chunk.is_coded()) return false;
  // An open chunk takes a copy only if all its servers were removed: it could never be sealed otherwise.
  if (chunk.state != ChunkState::kSealed && !chunk.replicas.empty()) return false;
  if (!chunk.is_coded()) {
    const bool joins = chunk.pending && std::ranges::count(chunk.pending->joiners, server) > 0;
    return !joins && !chunk.is_on(server) && chunk.replicas.size() < kMaxGoal;
  }
  const PartSet& set = chunk.parts.value();
  return part_number(id) < set.parts.size() && set.parts[part_number(id)].server != server &&
         std::ranges::count(set.parts, server, &ReplicaRecord::server) < set.layout().code().parity;
}

uint64_t stored_sequence(const ChunkRecord& chunk) {
  return chunk.is_coded() ? chunk.parts.value().layout().as_sequence() : chunk.sequence;
}

}  // namespace cairn
