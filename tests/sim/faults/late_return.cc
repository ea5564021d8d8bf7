#include "tests/sim/faults/late_return.h"

#include "common/rpc/rpc_typed.h"
#include "tests/sim/cold_user.h"

namespace cairn {

namespace {
constexpr Duration kShortRepairDelay = 6s;

// The leader refuses if a chunk would be lost. Either result is fine.
Task<void> ask_to_remove(World& world, Address leader, ServerId server) {
  RpcClient client(world, leader, {});
  (void)co_await typed_call(client, RemoveServerRequest{.server = server}, {.deadline = world.clock().now() + 1s});
  co_await client.stop();
}

void remove_absent_server(Outages& outages, ServerId server) {
  const std::optional<size_t> leader = outages.cluster().leading_master();
  if (!leader) return;
  outages.run().tell("fault: remove chunkserver " + to_string(server));
  SimNode& node = outages.cluster().master(*leader);
  node.spawn(ask_to_remove(node, outages.cluster().master_server(*leader)->address(), server));
}

void work_for(FaultedRun& run, Duration duration) {
  run.add_work();
  run.run_for(duration);
}
}  // namespace

bool has_late_return(uint64_t seed, uint32_t kinds) {
  return (kinds & kLateReturn) != 0 && (seed % 16 == 2 || seed % 16 == 3);
}

void prepare_late_return(uint64_t seed, SimClusterOptions& cluster) {
  cluster.master.chunks.repair_delay_ms = kShortRepairDelay / 1ms;
  cluster.master.delete_grace = 3s;
  if (!codes_chunks(seed)) cluster.chunkservers = 4;
}

void return_late(Outages& outages, size_t server) {
  SimCluster& cluster = outages.cluster();
  Random& random = outages.random();
  FaultedRun& run = outages.run();
  SimNode& node = cluster.server(server);
  const ServerId id = cluster.chunk_server(server)->server();
  outages.count(kLateReturn);
  run.tell("fault: late-return " + node.name());
  outages.crash(node, random.chance(1, 2) ? Crash::kPower : Crash::kProcess);
  work_for(run, kShortRepairDelay + 1s);
  if (random.chance(1, 2)) remove_absent_server(outages, id);
  run.run_for(some_time(random, 5s));
  work_for(run, 2s);
  run.tell("back: " + node.name());
  outages.restart(node);
  // In rough runs, most servers then fail, so that chunks need the old data.
  if (outages.options().rough) {
    for (size_t next = 1; next <= cluster.servers() / 2 + 1; ++next) {
      SimNode& other = cluster.server((server + next) % cluster.servers());
      run.tell("fault: kill-server " + other.name());
      outages.crash(other, Crash::kProcess);
      outages.restart_later(other, 2 * kShortRepairDelay + some_time(random, 3s));
    }
    run.run_for(kShortRepairDelay + 2s);
  }
  work_for(run, 1s);
}

}  // namespace cairn
