// Orders that make chunkservers build parts of a chunk, or copies from its parts.
//
// Event-loop thread only.
#pragma once

#include <span>
#include <vector>

#include "master/chunks/chunk_room.h"
#include "master/chunks/writing/raises.h"

namespace cairn {

// Where the parts are, for mounts and chunkservers. Damaged ones are included, because most of their blocks are intact.
ChunkParts locate_parts(const ChunkRoom& room, const PartSet& parts);
// The parts as the source of an order. They may be unfinished.
ChunkSource parts_as_source(const ChunkRoom& room, ChunkId id, const PartSet& parts);

// Bytes per second that a conversion may move on each of these servers. 0: no limit.
uint64_t conversion_budget(const ChunkRoom& room, std::span<const ServerId> on);
// Limits the request's speed to that budget, divided by `shares`.
void limit_conversion(const ChunkRoom& room, std::span<const ServerId> on, uint64_t shares, BuildChunkRequest& request);

struct BuildOrder {
  ServerId server;
  BuildChunkRequest request;
  Result<Raises::Answer> result = ErrorCode::kCancelled;
};

// Sends all orders at once, and returns them with their results. Waits as long as they advance. Meanwhile repair and
// rebalancing count their servers as busy.
Task<std::vector<BuildOrder>> run_builds(ChunkRoom& room, std::vector<BuildOrder> orders);

}  // namespace cairn
