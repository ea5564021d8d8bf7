// SpaceNeed: the free space that a writer needs. find_space() is the one rule for whether the cluster lacks that space,
// so that the trash must be purged, or whether the space is only away with a chunkserver.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "master/chunks/chunk_room.h"

namespace cairn {

struct SpaceNeed {
  size_t servers = 1;
  uint64_t bytes = kChunkSizeBytes;  // on each of them
  std::vector<ServerId> holders;     // these have the data already, and need almost no space
};

// The need of the first write to a coded, cold or shared chunk.
SpaceNeed need_for_writing(const ChunkRecord& chunk);

enum class SpaceFound : uint8_t {
  kHere,
  kAway,  // it takes servers that are in maintenance, or down but not out
  kNowhere,
};

// Promised space, which is an estimate, counts as free.
SpaceFound find_space(const ServerTable& servers, const SpaceNeed& need);

// `not_chosen`: from choose_servers(). False while the space is only away: after kNoSpace, the writer drops its data.
inline bool only_space_helps(const Error& not_chosen, const ServerTable& servers, const ChunkRecord& chunk) {
  return not_chosen.code == ErrorCode::kNoSpace && find_space(servers, need_for_writing(chunk)) != SpaceFound::kAway;
}

}  // namespace cairn
