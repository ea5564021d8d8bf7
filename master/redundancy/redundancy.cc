#include "master/redundancy/redundancy.h"

#include <algorithm>

namespace cairn {

void Redundancy::add(ReplicaState state, ServerHealth server) {
  ++replicas_;
  if (state != ReplicaState::kCurrent) return;
  if (server == ServerHealth::kAlive && ++usable_ > bare_) ++copies_;
  if (server == ServerHealth::kSilent) ++silent_;
  if (server == ServerHealth::kGone) ++gone_;
}

Redundancy::Level Redundancy::level() const {
  if (!is_readable()) return Level::kUnreadable;
  if (is_over_goal()) return Level::kOverGoal;
  if (!is_under_goal()) return Level::kAtGoal;
  return survivable_losses() == 0 ? Level::kAtRisk : Level::kUnderGoal;
}

uint32_t Redundancy::expected_copies() const {
  const uint32_t on_one_machine = bare_ == 0 ? 1 : goal_.copies() - 1;
  const bool waits = survivable_losses() > 0 || (gone_ == 0 && silent_ <= on_one_machine);
  return std::max(usable_ + (waits ? silent_ + gone_ : 0), bare_) - bare_;
}

uint32_t Redundancy::copies_to_add() const {
  const uint32_t wanted = goal_.copies();
  return wanted - std::min(wanted, expected_copies());
}

bool Redundancy::may_become(const Redundancy& after) const {
  return after.is_readable() && after.copies_ >= std::min<uint32_t>(copies_, goal_.copies());
}

uint32_t Redundancy::copies_to_keep() const {
  return std::min<uint32_t>(min_copies_, copies_);
}

// If the goal leaves no copy to spare (goal 2 and min_copies 2), one copy may be missing as long as writers can use
// another chunkserver instead. Otherwise such files would never let a server stop.
bool Redundancy::is_writable(uint64_t other_servers) const {
  if (bare_ > 0) return is_readable() && other_servers >= min_copies_;  // a writer gets new copies
  const uint32_t least = std::min<uint32_t>(min_copies_, std::max<uint32_t>(goal_.copies(), 2) - 1);
  return is_readable() && copies_ >= least && copies_ + other_servers >= min_copies_;
}

}  // namespace cairn
