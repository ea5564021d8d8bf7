// A writer of a cold or shared chunk may need new copies, for which the chunkservers have no space. That has an error
// of its own: purging the trash helps with this kNoSpace, but not with that of the masters' log.
#pragma once

#include "common/base/error_detail.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

inline Error no_room_for_copies() {
  return with_detail({ErrorCode::kNoSpace, "too few chunkservers have free space for new copies of a chunk"},
                     NoSpaceForCopies{});
}
inline bool lacks_room_for_copies(const Error& error) {
  return detail_of<NoSpaceForCopies>(error) != nullptr;
}

// The cold goal has left fewer copies than a writer needs, although none of them is down.
inline bool is_too_cold_to_write(const ChunkRecord& chunk, size_t usable_copies) {
  return chunk.goal_now().copies() < chunk.min_copies && usable_copies == chunk.replicas.size();
}

// For the first write to a coded, cold or shared chunk.
inline Writable when_writable(const ServerTable& servers, const ChunkRecord& chunk) {
  const ChooseRequest request{.count_min = std::max<uint32_t>(chunk.min_copies, 1),
                              .room_bytes = chunk.allocated_bytes + kLeastRoomBytes,
                              .on_one_disk = true};
  std::vector<ServerId> holders;
  for (const ReplicaRecord& replica : chunk.replicas) {
    if (replica.state == ReplicaState::kCurrent) holders.push_back(replica.server);
  }
  return can_write(servers.view(), request, holders).when;
}

// `not_chosen`: from choose_servers(). False while the space is only away: after kNoSpace, the writer drops its data.
inline bool only_space_helps(const Error& not_chosen, const ServerTable& servers, const ChunkRecord& chunk) {
  return not_chosen.code == ErrorCode::kNoSpace && when_writable(servers, chunk) != Writable::kAfterReturn;
}

}  // namespace cairn
