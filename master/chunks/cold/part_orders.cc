#include "master/chunks/cold/part_orders.h"

#include <algorithm>

namespace cairn {

namespace {

constexpr uint64_t kConversionShare = 4;  // conversions get a quarter of the speed of repairs

// `order` outlives the task.
Task<void> run_build(ChunkRoom* room, BuildOrder* order) {
  const BuildChunkRequest& request = order->request;
  const ServerId server = order->server;
  const Duration patience = std::max(room->copy_patience(request.bytes_per_second),
                                     room->copy_patience(request.bytes_per_second_with_clients));
  if (LiveServer* live = room->servers.find(server)) ++live->copies_running;
  Result<RaiseVersionReply> reply(ErrorCode::kWait);
  while (reply.failed_with(ErrorCode::kWait))
    reply = co_await room->order(server, request, room->now() + patience);
  if (LiveServer* live = room->servers.find(server))
    live->copies_running -= std::min<uint32_t>(live->copies_running, 1);
  if (reply) {
    order->result = Raises::Answer{.server = server, .incarnation = reply->incarnation, .status = reply->status};
    co_return;
  }
  room->chunk_log.failed("master.build_failed", reply.error(), "chunk={} version={} server={}", request.target,
                         request.version, server);
  order->result = reply.error().in("chunkserver " + room->address_of(server).address);
}

}  // namespace

ChunkParts locate_parts(const ChunkRoom& room, const PartSet& parts) {
  ChunkParts located{.code = parts.code, .length = parts.length};
  for (const ReplicaRecord& part : parts.parts) {
    if (part.state == ReplicaState::kBad || !room.servers.alive(part.server))
      located.doubtful |= static_cast<uint16_t>(1 << located.servers.size());
    const bool lost = part.state == ReplicaState::kMissing || room.servers.find(part.server) == nullptr;
    located.servers.push_back(lost ? ReplicaAddress() : room.address_of(part.server));
  }
  return located;
}

ChunkSource parts_as_source(const ChunkRoom& room, ChunkId id, const PartSet& parts) {
  return {.capability = room.sign(id, parts.version, SessionId{}, CapabilityRights::kCopy),
          .chunk = id,
          .version = parts.version,
          .parts = locate_parts(room, parts)};
}

// The budget for copies protects nine of ten requests. Conversions are not urgent, so they also spare the slowest ones.
uint64_t conversion_budget(const ChunkRoom& room, std::span<const ServerId> on) {
  const uint64_t share = room.copy_budget(on) / kConversionShare;
  const uint64_t limit = room.options.conversion_bytes_per_second;
  return room.has_clients() && limit > 0 ? std::min(share, limit) : share;
}

// Clients may arrive during the build.
void limit_conversion(const ChunkRoom& room, std::span<const ServerId> on, uint64_t shares,
                      BuildChunkRequest& request) {
  request.bytes_per_second = conversion_budget(room, on) / shares;
  request.bytes_per_second_with_clients = room.options.conversion_bytes_per_second / shares;
}

Task<std::vector<BuildOrder>> run_builds(ChunkRoom& room, std::vector<BuildOrder> orders) {
  TaskGroup tasks = room.make_tasks();
  for (BuildOrder& order : orders)
    tasks.spawn(run_build(&room, &order));
  co_await tasks.stop();
  co_return orders;
}

}  // namespace cairn
