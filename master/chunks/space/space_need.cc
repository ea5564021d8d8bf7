#include "master/chunks/space/space_need.h"

#include <algorithm>

#include "common/proto/disk_state.h"

namespace cairn {

namespace {
constexpr uint64_t kCloneRoomBytes = 128 * kKiB;  // a clone shares all blocks except the few in the index

// A chunk must fit on one disk. Early releases do not report their disks.
bool fits_on_a_disk(const SpaceReport& space, uint64_t bytes) {
  const auto fits = [bytes](const DiskReport& disk) {
    return disk_state(disk) == DiskState::kOk && disk.free_bytes >= bytes;
  };
  return space.free_bytes >= bytes && (space.disks.empty() || std::ranges::any_of(space.disks, fits));
}
}  // namespace

SpaceNeed need_for_writing(const ChunkRecord& chunk) {
  SpaceNeed need{.servers = std::max<size_t>(chunk.min_copies, 1), .bytes = chunk.allocated_bytes + kLeastRoomBytes};
  for (const ReplicaRecord& replica : chunk.replicas) {
    if (replica.state == ReplicaState::kCurrent) need.holders.push_back(replica.server);
  }
  return need;
}

SpaceFound find_space(const ServerTable& servers, const SpaceNeed& need) {
  size_t here = 0, away = 0;
  const ClusterView view = servers.view();
  for (const ServerView& server : view.servers()) {
    const bool holds = contains(need.holders, server.server);
    if (server.health == ServerHealth::kDead || (server.draining && !holds)) continue;
    const bool unknown = !server.is_alive() && server.total_bytes == 0;  // to a new leader
    if (!unknown && !fits_on_a_disk(servers.find(server.server)->space, holds ? kCloneRoomBytes : need.bytes)) continue;
    ++(server.takes_chunks() || (holds && server.is_alive()) ? here : away);
  }
  if (here >= need.servers) return SpaceFound::kHere;
  return here + away >= need.servers ? SpaceFound::kAway : SpaceFound::kNowhere;
}

}  // namespace cairn
