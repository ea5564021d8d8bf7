// After a recovery of the metadata, chunkservers may have parts that are newer than the records (ops/restore.cc).
//
// A chunk is coded only from copies, which stay until all parts are complete. So parts count only when enough of one
// version have been reported. Until then they are unfinished, and the copies count. For the same reason, a part of a
// higher version proves that all earlier parts were replaced.
//
// A server that the dump does not know may report after the recovery has finished. By then mounts use the chunks, so
// its parts count only for chunks that lack them. They never replace copies.
#include <algorithm>

#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {

namespace {

// The dump knows that the part was given up, or replaced by one that still counts. It may be damaged.
bool was_discarded(const Transaction& tx, const ChunkRecord& chunk, ServerId server, const AdoptParts::Item& item) {
  const std::optional<GarbageRecord> garbage = tx.garbage(server, item.part);
  if (!garbage || garbage->version < item.version) return false;
  const bool known = chunk.parts && chunk.parts->version == item.version;
  return !known || chunk.parts->parts.at(part_number(item.part)).state == ReplicaState::kCurrent;
}

// The chunk is unreadable, or has this version and no such part.
bool lacks_part(const Transaction& tx, const ChunkRecord& chunk, ServerId server, const AdoptParts::Item& item) {
  if (!chunk.redundancy().is_readable()) return true;
  if (!chunk.is_coded() || chunk.version != item.version || tx.garbage(server, item.part)) return false;
  const PartSet& set = chunk.parts.value();
  return set.parts.at(part_number(item.part)).state == ReplicaState::kMissing &&
         std::ranges::count(set.parts, server, &ReplicaRecord::server) < set.layout().code().parity;
}

// False if the part is outdated, or already known.
bool take_part(ChunkRecord& chunk, ServerId server, const AdoptParts::Item& item, const PartLayout& layout) {
  const bool known = chunk.parts && chunk.parts->version == item.version;
  if (!known && item.version <= std::max(chunk.version, chunk.parts ? chunk.parts->version : 0)) return false;
  if (known && chunk.parts->layout() != layout) return false;
  if (!known) {
    become_replicated(chunk);
    chunk.parts = PartSet{layout.code().number, item.version, layout.chunk_bytes(), {}};
    chunk.parts->parts.resize(layout.code().parts(), {.state = ReplicaState::kMissing});
  }
  ReplicaRecord& part = chunk.parts->parts[part_number(item.part)];
  if (part.server == server && part.state == ReplicaState::kBad) return false;
  part = {.server = server};
  return true;
}

// The parts that the dump had only ordered (kJoining) may not exist.
bool finish_if_complete(ChunkRecord& chunk) {
  std::vector<ReplicaRecord>& parts = chunk.parts.value().parts;
  const auto reported = std::ranges::count(parts, ReplicaState::kCurrent, &ReplicaRecord::state);
  if (chunk.is_coded() || reported < chunk.parts->layout().code().data) return false;
  for (ReplicaRecord& part : parts) {
    if (part.state != ReplicaState::kCurrent) part = {};
  }
  become_coded(chunk);
  return true;
}

}  // namespace

Reply apply_command(Transaction& tx, const AdoptParts& adopt) {
  const std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || !cluster->restore) return Error(ErrorCode::kConflict, "no restored metadata waits to be accepted");
  if (!tx.server(adopt.server)) return Error(ErrorCode::kNotFound, "server " + to_string(adopt.server));
  tx.counters().trees.needs_level_10 = true;  // the dump may be older than the first cold goal
  for (const AdoptParts::Item& item : adopt.parts) {
    const ChunkId id = whole_of(item.part);
    const std::optional<PartLayout> layout = PartLayout::from_sequence(item.sequence);
    if (!is_part(item.part) || !layout || part_number(item.part) >= layout->code().parts()) continue;
    const std::optional<ChunkRecord> before = tx.chunk(id);
    if (!before || before->refs == 0 || was_discarded(tx, *before, adopt.server, item)) continue;
    if (cluster->restore->finished && !lacks_part(tx, *before, adopt.server, item)) continue;
    ChunkRecord after = *before;
    if (!take_part(after, adopt.server, item, *layout)) continue;
    const uint32_t length = layout->chunk_bytes();
    if (finish_if_complete(after) && (before->state == ChunkState::kOpen || before->length != length)) {
      // It was written after the dump. Parts do not tell how much of it is holes.
      ChunkRecord written = *before;
      written.state = ChunkState::kOpen;
      after.length = length;
      after.allocated_bytes = static_cast<uint32_t>(whole_blocks(length));
      recover_ref(tx, id, written, after.length, after.allocated_bytes);
    }
    write_chunk(tx, id, &*before, after);
  }
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
