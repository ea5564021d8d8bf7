// WorkloadRun: the fault "name lookups take seconds or fail".
#include "common/sim/sim_names.h"
#include "tests/sim/workload_run.h"

namespace cairn {

// Only new connections need lookups, so one node loses all of its connections. A chunkserver may start again instead,
// and then remembers no address.
void WorkloadRun::disturb_lookups() {
  Simulator& simulator = cluster_.simulator();
  // At the start, mounts have not looked up the chunkservers yet, and could not reach any of them.
  const bool failing = random_->chance(1, 2) && result_.faults > 0;
  const Duration delay = failing && random_->chance(1, 2) ? Duration::zero() : 1s + some_time(6s);
  SimNode& node = any_node(true);
  tell(fmt::format("fault: lookups {} after {} ms, for {}", failing ? "fail" : "succeed", delay / 1ms, node.name()));
  ++result_.faults;
  simulator.names().set_failing(failing);
  simulator.names().set_delay(delay);
  for (size_t i = 0; i < cluster_.masters(); ++i)
    simulator.reset_connections(node, cluster_.master(i));
  for (size_t i = 0; i < cluster_.mounts(); ++i)
    simulator.reset_connections(node, cluster_.mount_node(i));
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    simulator.reset_connections(node, cluster_.server(i));
    if (&node != &cluster_.server(i) || ill_.contains(&node) || random_->chance(1, 2)) continue;
    crash(node, Crash::kProcess);
    restart(node);
  }
  const TimePoint end = simulator.now() + some_time(8s);
  calm_at_ = std::max(calm_at_, end + delay);
  later_.emplace(end, [this] { heal_lookups(); });
}

void WorkloadRun::heal_lookups() {
  cluster_.simulator().names().set_failing(false);
  cluster_.simulator().names().set_delay({});
}

}  // namespace cairn
