// Chunks that servers have, and that no record names (rule 10).
#include <algorithm>

#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/part_records.h"
#include "master/namespace/ops/ops.h"

namespace cairn {

static bool names(const ChunkRecord& chunk, ServerId server) {
  if (chunk.replica_on(server) != nullptr) return true;
  return chunk.pending && std::ranges::count(chunk.pending->joiners, server) > 0;
}

Reply apply_command(Transaction& tx, const AddGarbage& add) {
  if (!tx.server(add.server)) return Error(ErrorCode::kNotFound, "server " + to_string(add.server));
  // After a recovery, the chunk may belong to a file that was created after the dump.
  if (std::optional<ClusterRecord> cluster = tx.cluster(); cluster && cluster->restore) return ErrorCode::kConflict;
  for (const AddGarbage::Item& item : add.chunks) {
    const ChunkId whole = whole_of(item.chunk);
    if (!whole || whole.value >= tx.counters().next_chunk) continue;
    const std::optional<ChunkRecord> chunk = stored_as(item.chunk, tx.chunk(whole));
    if (chunk && names(*chunk, add.server)) continue;
    add_garbage(tx, add.server, item.chunk, item.version);
  }
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const RemoveGarbage& remove) {
  for (ChunkId chunk : remove.chunks)
    remove_garbage(tx, remove.server, chunk);
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const ReuseGarbage& reuse) {
  const std::optional<ServerRecord> server = tx.server(reuse.server);
  if (!server) return Error(ErrorCode::kNotFound, "server " + to_string(reuse.server));
  tx.counters().needs_level_11 = true;
  for (const ReuseGarbage::Item& item : reuse.chunks) {
    const std::optional<ChunkRecord> before = tx.chunk(whole_of(item.chunk));
    if (!before || !can_reuse(*before, item.chunk, reuse.server) || !tx.garbage(reuse.server, item.chunk)) continue;
    if (before->state == ChunkState::kOpen && !tx.counters().needs_level_12) continue;
    if (before->version != item.version || item.sequence == 0 || item.sequence != stored_sequence(*before)) continue;
    ChunkRecord after = *before;
    if (after.is_coded()) {
      after.parts.value().parts.at(part_number(item.chunk)) = {.server = reuse.server};
    } else {
      after.replicas.push_back(make_replica({.server = reuse.server}, *server));
    }
    write_chunk(tx, whole_of(item.chunk), &*before, after);
    remove_garbage(tx, reuse.server, item.chunk);
  }
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
