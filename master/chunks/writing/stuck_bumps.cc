#include "master/chunks/writing/stuck_bumps.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kStuckStatWait = std::chrono::seconds(2);
}  // namespace

Task<ChunkLocation> locate_in_stuck_bump(ChunkRoom* room, ChunkRecord chunk, SessionId reader, ChunkLocation location) {
  if (!chunk.pending || chunk.is_coded()) co_return location;
  const uint64_t newest = chunk.pending->version;
  const auto is_up = [room](ServerId server) { return room->servers.alive(server); };
  const auto up = std::ranges::find_if(location.replicas, is_up, &ReplicaAddress::server);
  if (up == location.replicas.end() || !chunk.redundancy(is_up).is_under_minimum()) co_return location;
  const ServerId first = up->server;
  StatChunksRequest request{.chunks = {location.chunk}};
  const Result<StatChunksReply> held = co_await room->order(first, std::move(request), room->now() + kStuckStatWait);
  const uint64_t version = held && !held->chunks.empty() ? held->chunks.front().version : 0;
  if (version <= chunk.version || version > newest) co_return location;
  location.version = version;
  location.capability = room->sign(location.chunk, version, reader, CapabilityRights::kRead);
  // A writer may still continue under this version, so no cache may keep the data.
  location.open = true;
  location.lineage = 0;
  location.unique_lineage = false;
  co_return location;
}

}  // namespace cairn
