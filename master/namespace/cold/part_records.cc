#include "master/namespace/cold/part_records.h"

#include "master/namespace/chunk_table.h"

namespace cairn {

namespace {

// Calls `visit` for each part of `chunk` that `other` does not name.
void each_part_only_in(const ChunkRecord* chunk, const ChunkRecord* other, const auto& visit) {
  if (chunk == nullptr || !chunk->parts) return;
  const PartSet& set = *chunk->parts;
  const PartSet* others = other != nullptr && other->parts ? &*other->parts : nullptr;
  for (size_t number = 0; number < set.parts.size(); ++number) {
    const ServerId server = set.parts[number].server;
    const bool named = others != nullptr && others->version == set.version && others->parts.at(number).server == server;
    if (server && !named) visit(server, static_cast<uint8_t>(number), set.version);
  }
}

}  // namespace

std::optional<ChunkRecord> stored_as(ChunkId id, std::optional<ChunkRecord> whole) {
  if (!is_part(id) || !whole) return whole;
  const uint8_t number = part_number(id);
  if (!whole->parts || number >= whole->parts->parts.size()) return std::nullopt;
  const PartSet& set = *whole->parts;
  ChunkRecord part{.state = ChunkState::kSealed,
                   .version = set.version,
                   .refs = whole->refs,
                   .goal = 1,
                   .length = set.layout().part_bytes(number),
                   .owner = whole->owner,
                   .index = whole->index};
  if (whole->is_coded()) {
    part.replicas = {set.parts[number]};
  } else {
    part.pending = PendingRaise{.version = set.version, .joiners = {set.parts[number].server}};
  }
  return part;
}

// While chunkservers report after a recovery of the metadata, nothing may become garbage.
void settle_part_garbage(Transaction& tx, ChunkId id, const ChunkRecord* before, const ChunkRecord* after) {
  const std::optional<ClusterRecord> cluster = tx.cluster();
  const bool restoring = cluster && cluster->restore && !cluster->restore->finished;
  each_part_only_in(before, after, [&](ServerId server, uint8_t number, uint64_t version) {
    if (!restoring) add_garbage(tx, server, part_id(id, number), version);
  });
  each_part_only_in(after, before, [&](ServerId server, uint8_t number, uint64_t) {
    remove_garbage(tx, server, part_id(id, number));
  });
}

ReplicaRecord* find_part(ChunkRecord& chunk, ChunkId id, ServerId server, uint64_t version) {
  if (!chunk.parts || part_number(id) >= chunk.parts->parts.size()) return nullptr;
  ReplicaRecord& part = chunk.parts->parts[part_number(id)];
  return part.server == server && (version == 0 || version == chunk.parts->version) ? &part : nullptr;
}

void become_coded(ChunkRecord& chunk) {
  PartSet& set = chunk.parts.value();
  for (ReplicaRecord& part : set.parts)
    part.state = part.server ? ReplicaState::kCurrent : ReplicaState::kMissing;
  chunk.kind = ChunkKind::kCoded;
  chunk.state = ChunkState::kSealed;
  chunk.version = set.version;
  chunk.highest_version = std::max(chunk.highest_version, set.version);
  chunk.session = {};
  chunk.sequence = 0;  // decoded copies begin to count again
  chunk.replicas.clear();
  chunk.pending.reset();
}

void become_replicated(ChunkRecord& chunk) {
  chunk.kind = ChunkKind::kReplicated;
  chunk.parts.reset();
}

}  // namespace cairn
