#include "fs/client/data/part_reads.h"

#include <algorithm>
#include <bit>

#include "common/base/part_id.h"
#include "common/coding/part_layout.h"
#include "common/runtime/task_group.h"

namespace cairn {

namespace {

struct PieceRead {
  PartLayout::Piece piece;
  uint32_t chunk_offset = 0;
  Payload data;
  Result<void> done;
};

// `read` outlives the task.
Task<void> read_piece(ReplicaReader* reader, ReplicaAddress decoder, ChunkPlace place, PieceRead* read, ReadKind kind) {
  ChunkParts& parts = *place.parts;
  const PartLayout::Piece piece = read->piece;
  const ReplicaAddress holder = parts.servers[piece.number];
  const auto bit = static_cast<uint16_t>(1 << piece.number);
  const uint16_t avoided = reader->avoided_parts(parts);
  // If many servers are slow, decoding would need some of them, and slow down all others.
  const bool avoidable = std::popcount(avoided) <= code_numbered(parts.code)->parity;
  if (holder.server && !((avoided & bit) != 0 && avoidable)) {
    ChunkPlace part{.chunk = part_id(place.chunk, piece.number),
                    .version = place.version,
                    .replicas = place.replicas,
                    .capability = place.capability};
    read->done = co_await reader->read(holder, std::move(part), piece.offset, piece.length, &read->data, kind);
    if (read->done || (!place.renewed && chunk_has_moved(read->done.code()))) co_return;
    // The next server of the round decodes instead.
    if (holder.server == decoder.server && reader->avoids(holder)) co_return;
  }
  parts.doubtful = reader->avoided_parts(parts) | bit;
  read->done = co_await reader->read_decoded(decoder, place, read->chunk_offset, piece.length, &read->data, kind);
}

}  // namespace

std::vector<ReplicaAddress> servers_of_parts(const ChunkParts& parts) {
  std::vector<ReplicaAddress> servers;
  for (const ReplicaAddress& server : parts.servers) {
    if (server.server && std::ranges::find(servers, server) == servers.end()) servers.push_back(server);
  }
  return servers;
}

Task<Result<void>> read_parts(World& world, ReplicaReader& reader, ReplicaAddress decoder, ChunkPlace place,
                              uint32_t offset, uint32_t size, Payload* out, ReadKind kind) {
  const std::optional<PartLayout> layout = layout_of(*place.parts);
  if (!layout) co_return Error(ErrorCode::kNotSupported, "chunk " + to_string(place.chunk) + " has an unknown code");
  std::vector<PieceRead> reads;
  for (const PartLayout::Piece& piece :
       layout->pieces(offset, std::min(size, place.limit - std::min(place.limit, offset))))
    reads.push_back({.piece = piece, .chunk_offset = piece.number * layout->stride() + piece.offset});
  TaskGroup tasks(world.executor(), world.clock());
  for (PieceRead& read : reads)
    tasks.spawn(read_piece(&reader, decoder, place, &read, kind));
  co_await tasks.stop();
  Payload all;
  for (PieceRead& read : reads) {
    if (!read.done) co_return read.done;
    std::ranges::move(read.data, std::back_inserter(all));
  }
  if (const size_t have = payload_size(all); have < size) all.push_back(Buffer::zeros(size - have));
  *out = std::move(all);
  co_return Result<void>();
}

}  // namespace cairn
