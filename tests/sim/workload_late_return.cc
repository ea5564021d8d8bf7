// WorkloadRun: a chunkserver returns long after its chunks were repaired elsewhere, or after it was removed. The
// workers continue meanwhile, so some of its copies and parts are still right, and others are outdated.
#include "common/rpc/rpc_typed.h"
#include "tests/sim/workload_run.h"

namespace cairn {

namespace {
constexpr Duration kShortRepairDelay = 6s;
constexpr uint32_t kOperationsPerStage = 15;  // of each worker

// Half of these seeds are rough.
bool has_late_return(uint64_t seed, const WorkloadOptions& options) {
  return (options.faults & kLateReturn) != 0 && (seed % 16 == 2 || seed % 16 == 3);
}

// The leader refuses if a chunk would be lost. Either result is fine.
Task<void> ask_to_remove(World& world, Address leader, ServerId server) {
  RpcClient client(world, leader, {});
  (void)co_await typed_call(client, RemoveServerRequest{.server = server}, {.deadline = world.clock().now() + 1s});
  co_await client.stop();
}
}  // namespace

void prepare_late_return(uint64_t seed, const WorkloadOptions& options, SimClusterOptions& cluster) {
  if (!has_late_return(seed, options)) return;
  cluster.master.chunks.repair_delay_ms = kShortRepairDelay / 1ms;
  cluster.master.delete_grace = 3s;
  if (!codes_chunks(seed)) cluster.chunkservers = 4;
}

void WorkloadRun::work_for(Duration duration) {
  for (Worker& worker : workers_)
    worker.left += kOperationsPerStage;
  run_for(duration);
}

void WorkloadRun::remove_absent_server(ServerId server) {
  const std::optional<size_t> leader = cluster_.leading_master();
  if (!leader) return;
  tell("fault: remove chunkserver " + to_string(server));
  SimNode& node = cluster_.master(*leader);
  node.spawn(ask_to_remove(node, cluster_.master_server(*leader)->address(), server));
}

void WorkloadRun::run_late_return() {
  // Repair may put two parts on one server, which is one fault too many beside rot.
  if (!has_late_return(seed_, options_) || (cold_ && rotten_)) return;
  while ((!later_.empty() || cluster_.simulator().now() < calm_at_) && !failed())
    run_for(1s);
  const size_t server = random_->below(cluster_.servers());
  if (!run_for(kWellAfter) || changing_ || cluster_.chunk_server(server) == nullptr) return;
  SimNode& node = cluster_.server(server);
  const ServerId id = cluster_.chunk_server(server)->server();
  ++result_.faults;
  tell("fault: late-return " + node.name());
  crash(node, random_->chance(1, 2) ? Crash::kPower : Crash::kProcess);
  work_for(kShortRepairDelay + 1s);
  if (random_->chance(1, 2)) remove_absent_server(id);
  run_for(some_time(5s));
  work_for(2s);
  tell("back: " + node.name());
  restart(node);
  // In rough runs, most servers then fail, so that chunks need the old data.
  for (size_t next = 1; rough_ && next <= cluster_.servers() / 2 + 1; ++next) {
    SimNode& other = cluster_.server((server + next) % cluster_.servers());
    tell("fault: kill-server " + other.name());
    crash(other, Crash::kProcess);
    restart_later(other, 2 * kShortRepairDelay + some_time(3s));
  }
  if (rough_) run_for(kShortRepairDelay + 2s);
  work_for(1s);
  for (const TimePoint deadline = cluster_.simulator().now() + 600s; work_left() && run_for(1s);) {
    if (cluster_.simulator().now() > deadline) fail("the workers have not ended 600 s after the late return");
  }
}

}  // namespace cairn
