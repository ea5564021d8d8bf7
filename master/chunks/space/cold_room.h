// A writer of a cold or shared chunk may need new copies, for which the chunkservers have no space. That has an error
// of its own: purging the trash helps with this kNoSpace, but not with that of the masters' log.
#pragma once

#include <algorithm>

#include "common/base/error_detail.h"
#include "master/namespace/records.h"
#include "master/placement/cluster_view.h"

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
// `not_chosen`: from choose_servers(). False while a server is down that may return with free space.
inline bool only_space_helps(const Error& not_chosen, const ClusterView& view) {
  const auto may_return = [](const ServerView& one) { return !one.is_alive() && one.health != ServerHealth::kDead; };
  return not_chosen.code == ErrorCode::kNoSpace && std::ranges::none_of(view.servers(), may_return);
}

}  // namespace cairn
