// WorkloadRun: the fault "a master's disk returns to an earlier state".
#include "tests/sim/workload_run.h"

namespace cairn {

// The copy is seconds old, or from before other faults. No other fault happens until the repair.
void WorkloadRun::restore_master_disk() {
  auto log_of = [this](size_t master) {
    MasterServer* server = cluster_.master_server(master);
    return server && server->open() ? &server->log() : nullptr;
  };
  auto calm_leader = [this] {
    return !changing_ && ill_.empty() && masters_are_open() ? cluster_.leading_master() : std::nullopt;
  };
  const std::optional<size_t> leader = calm_leader();
  if (!leader) return;
  if (!saved_master_ || !saved_master_->fits(*log_of(*leader))) {
    const std::vector<size_t> masters = cluster_.wanted_masters();
    const size_t drawn = masters[random_->below(masters.size())];
    tell("saved: " + cluster_.master(drawn).name());
    saved_master_ = SavedMaster::take(drawn, cluster_.master(drawn).disk(), *log_of(drawn), masters.size());
    if (!saved_master_ || random_->chance(1, 4)) return;
  }
  const size_t victim = saved_master_->number;
  if (!run_for(2s) || calm_leader() != leader || victim == *leader) return;  // a transfer may have been under way

  SimNode& node = cluster_.master(victim);
  tell("fault: master-disk " + node.name());
  const LogIndex confirmed = log_of(*leader)->status().last;
  crash(node, random_->chance(1, 2) ? Crash::kPower : Crash::kProcess);
  saved_master_->folder.restore(node.disk());
  saved_master_.reset();
  restart(node);
  const TimePoint limit = cluster_.simulator().now() + 30s;
  while (run_for(100ms) && (!log_of(victim) || log_of(victim)->status().applied < confirmed)) {
    if (cluster_.simulator().now() > limit)
      fail(node.name() + " does not catch up after its disk was restored:" + masters_said());
  }
}

}  // namespace cairn
