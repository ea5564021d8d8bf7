// The fault "a master's disk returns to an earlier state".
#include "tests/sim/group/group_run.h"

namespace cairn {

// The copy is seconds old, or from before other faults. The leader stays reachable until the repair.
std::string GroupSim::restore_earlier_disk(Master& one) {
  Master* leader_before = wait_until_healthy();
  if (leader_before == nullptr) return {};
  if (!saved_ || !saved_->fits(*log(*leader_before))) {
    tell("save the disk of " + one.node->name());
    saved_ =
        SavedMaster::take(static_cast<size_t>(&one - masters_.data()), one.node->disk(), *log(one), masters_.size());
    if (!saved_ || random_.chance(1, 2)) return {};
  }
  simulator_.run_for(2s);  // earlier faults and transfers end
  Master& victim = masters_[saved_->number];
  Master* healthy_leader = wait_until_healthy();
  if (healthy_leader != leader_before || healthy_leader == &victim || !saved_->fits(*log(*healthy_leader))) return {};

  tell("restore the disk of " + victim.node->name());
  const LogIndex confirmed = log(*healthy_leader)->status().last;
  victim.node->crash(random_.chance(1, 2) ? Crash::kPower : Crash::kProcess);
  saved_->folder.restore(victim.node->disk());
  saved_.reset();
  history_.forget(address(victim));
  simulator_.run_for(up_to_ms(1000));
  start(victim);
  auto repaired = [&] { return log(victim) != nullptr && log(victim)->status().applied >= confirmed; };
  if (simulator_.run_until(repaired, 30s)) return {};
  return victim.node->name() + " does not catch up after its disk was restored: " + states();
}

}  // namespace cairn
