// Chunks become cold, and are coded (docs/internals/protocol.md, "Coded chunks"). A version bump makes copies again.
#include <algorithm>

#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/ops/ops.h"

namespace cairn {

namespace {

Result<void> check_servers(const Transaction& tx, const PartSet& set, ServerId server) {
  if (!tx.server(server)) return Error(ErrorCode::kNotFound, "server " + to_string(server));
  if (std::ranges::count(set.parts, server, &ReplicaRecord::server) > set.layout().code().parity)
    return Error(ErrorCode::kInvalid, "too many parts on server " + to_string(server));
  return {};
}

// The chunk is in copies, is not being written, and its files want this code.
bool waits_for(const ChunkRecord& chunk, uint8_t code) {
  return cold_form(chunk) == ColdForm::kWaiting && chunk.cold_goal().copies() == code && !chunk.pending;
}

}  // namespace

Reply apply_command(Transaction& tx, const MarkCold& mark) {
  if (mark.stage == ColdStage::kWarm || mark.stage > ColdStage::kPostponed) return ErrorCode::kInvalid;
  tx.counters().trees.needs_level_10 = true;
  for (const MarkCold::Item& item : mark.chunks) {
    const std::optional<ChunkRecord> before = tx.chunk(item.chunk);
    if (!before || before->version != item.version || before->state != ChunkState::kSealed) continue;
    if (before->cold.wishes.empty() || before->cold.since_s != item.since_s) continue;
    ChunkRecord after = *before;
    after.cold.stage = mark.stage;
    if (mark.stage == ColdStage::kPostponed) after.cold.since_s = cold_seconds(tx.context().wall_ns);
    write_chunk(tx, item.chunk, &*before, after);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const BeginParts& begin) {
  const std::optional<ChunkRecord> before = tx.chunk(begin.chunk);
  const std::optional<ClusterRecord> cluster = tx.cluster();
  if (!before || !cluster) return ErrorCode::kNotFound;
  const std::optional<PartLayout> layout = PartLayout::of(begin.code, begin.length);
  if (!layout || begin.servers.size() != layout->code().parts() || begin.chunk > kLastCodableChunk)
    return ErrorCode::kInvalid;
  if (before->version != begin.expected_version || !waits_for(*before, begin.code) || cluster->restore)
    return chunk_conflict(begin.chunk, "version, state or goal has changed");
  ChunkRecord after = *before;
  after.highest_version = std::max({before->version, before->highest_version, cluster->version_floor}) + 1;
  // Without its last writer, PassChunk refuses the chunk. So whatever is written from now on has a higher version than
  // the parts.
  after.session = {};
  PartSet& set = after.parts.emplace(PartSet{begin.code, after.highest_version, begin.length, {}});
  for (const ServerId server : begin.servers) {
    set.parts.push_back({.server = server, .state = ReplicaState::kJoining});
    if (const Result<void> allowed = check_servers(tx, set, server); !allowed) return allowed.error();
  }
  write_chunk(tx, begin.chunk, &*before, after);
  return ReplyBody{RaiseBegun{set.version}};
}

Reply apply_command(Transaction& tx, const FinishParts& finish) {
  const std::optional<ChunkRecord> before = tx.chunk(finish.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (!before->parts || before->parts->version != finish.version || !waits_for(*before, before->parts->code))
    return chunk_conflict(finish.chunk, "it was opened for writing, or its goal has changed");
  for (const ReplicaRecord& part : before->parts->parts) {
    if (part.state != ReplicaState::kJoining || !tx.server(part.server))
      return chunk_conflict(finish.chunk, "a part is already lost");
  }
  ChunkRecord after = *before;
  become_coded(after);
  write_chunk(tx, finish.chunk, &*before, after);
  for (const ReplicaRecord& replica : before->replicas)
    add_garbage(tx, replica.server, finish.chunk, before->version);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const AbandonParts& abandon) {
  const std::optional<ChunkRecord> before = tx.chunk(abandon.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (before->is_coded() || !before->parts || before->parts->version != abandon.version)
    return chunk_conflict(abandon.chunk, "it has no unfinished parts of this version");
  ChunkRecord after = *before;
  become_replicated(after);
  write_chunk(tx, abandon.chunk, &*before, after);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const SetPart& set) {
  const std::optional<ChunkRecord> before = tx.chunk(set.chunk);
  if (!before) return ErrorCode::kNotFound;
  if (!before->is_coded() || before->version != set.version)
    return chunk_conflict(set.chunk, "its version has changed");
  ChunkRecord after = *before;
  PartSet& parts = after.parts.value();
  if (set.number >= parts.parts.size()) return ErrorCode::kInvalid;
  // An order to delete this version may be under way. It must be carried out or withdrawn first.
  const std::optional<GarbageRecord> garbage = tx.garbage(set.server, part_id(set.chunk, set.number));
  if (garbage && garbage->version >= set.version)
    return chunk_conflict(set.chunk, "the part is queued for deletion on that server");
  parts.parts[set.number] = {.server = set.server};
  if (const Result<void> allowed = check_servers(tx, parts, set.server); !allowed) return allowed.error();
  write_chunk(tx, set.chunk, &*before, after);
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
