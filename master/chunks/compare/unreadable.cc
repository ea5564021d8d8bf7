#include "master/chunks/compare/unreadable.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {

// A replica that is known to be damaged or incomplete must not return with its disk. Blocks.
Result<std::vector<ChunkId>> without_damaged(const Machine& machine, ServerId server, std::vector<ChunkId> chunks) {
  std::erase_if(chunks, [&](ChunkId id) {
    const Result<ChunkRecord> chunk = machine.stored(id);
    const ReplicaRecord* replica = chunk ? chunk->replica_on(server) : nullptr;
    return replica != nullptr && (replica->state == ReplicaState::kBad || replica->state == ReplicaState::kJoining);
  });
  return chunks;
}

// Those of the chunks that have left the server with a failed disk, in the same order. An error: nothing is known about
// any of them, because the server has not answered, or has restarted.
Task<Result<std::vector<ChunkId>>> lost_with_disk(ChunkRoom* room, ServerId server, std::vector<ChunkId> chunks) {
  const LiveServer* live = room->servers.find(server);
  if (live == nullptr || live->space.stores_failed == 0) co_return std::vector<ChunkId>();
  const uint64_t incarnation = live->incarnation;
  // Right after the loss, all count as lost: the server may also have one on a disk that has returned earlier.
  Result<std::vector<ChunkId>> absent = std::move(chunks);
  if (live->reported) absent = co_await room->absent_on(server, std::move(*absent));
  live = room->servers.find(server);
  if (!room->servers.alive(server) || live->incarnation != incarnation) co_return ErrorCode::kUnavailable;
  if (absent.failed_with(ErrorCode::kCorrupt)) co_return std::vector<ChunkId>();
  if (!absent) co_return absent;
  auto filter = [server, ids = std::move(*absent)](Machine& machine) { return without_damaged(machine, server, ids); };
  Result<std::vector<ChunkId>> lost = co_await room->look(std::move(filter));
  co_return lost;
}

}  // namespace

Task<void> mark_unreadable(ChunkRoom* room, ServerId server, std::vector<ChunkId> chunks) {
  std::ranges::sort(chunks);
  const Result<std::vector<ChunkId>> lost = co_await lost_with_disk(room, server, chunks);
  if (!lost) co_return;
  std::vector<MarkReplicas::Item> missing, damaged;
  for (const ChunkId chunk : chunks)
    (std::ranges::binary_search(*lost, chunk) ? missing : damaged).push_back({.chunk = chunk, .version = 0});
  (void)co_await room->mark(server, ReplicaState::kMissing, std::move(missing));
  co_await room->mark_bad(server, std::move(damaged));
}

}  // namespace cairn
