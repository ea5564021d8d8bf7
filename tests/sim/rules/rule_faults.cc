#include "tests/sim/rules/rule_faults.h"

#include <fmt/core.h>
#include <utility>

namespace cairn::rule_sim {

Duration RuleFaults::some_ms(uint64_t min, uint64_t max) {
  return std::chrono::milliseconds(min + scene_.random->below(max - min));
}

void RuleFaults::begin(const std::string& kind, const std::string& victim, Duration time, std::function<void()> end) {
  scene_.tell(fmt::format("FAULT {}: {}, for {} ms", kind, victim, time / std::chrono::milliseconds(1)));
  scene_.result.count_fault(kind);
  ++running_;
  scene_.simulator().after(time, [this, kind, end = std::move(end)] {
    scene_.tell("FAULT ends: " + kind);
    end();
    --running_;
  });
}

void RuleFaults::begin_trouble(size_t mount) {
  scene_.mounts[mount].is_in_trouble = true;
  troubles_[mount] = scene_.begin_danger({.mounts = {mount}});
}

void RuleFaults::hit_mount(size_t mount) {
  SimCluster& cluster = scene_.cluster;
  SimNode& node = cluster.mount_node(mount);
  const auto stop_for = [&](const std::string& kind, Duration time) {
    node.pause();
    begin(kind, node.name(), time, [&node] { node.resume(); });
  };
  const uint64_t kind = scene_.random->below(scene_.mounts[mount].commands > 0 ? 5 : 10);
  if (kind >= 5) begin_trouble(mount);
  if (kind == 0) {
    for (size_t master = 0; master < cluster.masters(); ++master)
      scene_.simulator().reset_connections(node, cluster.master(master));
    begin("a mount loses its connections", node.name(), Duration::zero(), [] {});
  } else if (kind == 1) {
    stop_for("a mount stops briefly", some_ms(0, 2500));
  } else if (kind < 5) {
    stop_for("a mount misses its time to write back", some_ms(5100, 6400));
  } else if (kind < 7) {
    stop_for("a mount stops for about a session's time", some_ms(7000, 14'000));
  } else if (kind < 9) {
    for (size_t master = 0; master < cluster.masters(); ++master)
      scene_.simulator().block(node, cluster.master(master));
    begin("a mount reaches only chunkservers", node.name(), some_ms(7000, 14'000),
          [this] { scene_.simulator().unblock_all(); });
  } else {
    node.crash(scene_.random->chance(1, 2) ? Crash::kPower : Crash::kProcess);
    scene_.mount_has_died(mount);
    programs_.mount_has_died(mount);
    begin("a mount dies", node.name(), some_ms(0, 2500), [&cluster, mount] { cluster.start_mount(mount); });
  }
}

void RuleFaults::hit_server() {
  SimCluster& cluster = scene_.cluster;
  const size_t master = cluster.leading_master().value_or(0), server = scene_.random->below(cluster.servers());
  const Crash crash = scene_.random->chance(1, 2) ? Crash::kPower : Crash::kProcess;
  const Duration time = some_ms(0, 2500);
  SimNode& leader = cluster.master(master);
  const uint64_t kind = scene_.random->below(4);
  if (kind <= 2) scene_.may_have_new_leader = true;
  if (kind < 2) {
    leader.crash(crash);
    begin("the leader dies", leader.name(), time, [&cluster, master] { cluster.start_master(master); });
  } else if (kind == 2) {
    leader.pause();
    begin("the leader stops", leader.name(), time, [&leader] { leader.resume(); });
  } else {
    cluster.server(server).crash(crash);
    begin("a chunkserver dies", cluster.server(server).name(), time,
          [&cluster, server] { cluster.start_server(server); });
  }
}

void RuleFaults::recover() {
  for (const auto& [mount, danger] : std::exchange(troubles_, {})) {
    if (!scene_.cluster.wait_for_mount(mount)) return scene_.fail("a mount did not start");
    // The masters may still be ending its session.
    scene_.simulator().run_for(std::chrono::milliseconds(500));
    const auto ask = [](FileSystem& fs) { return fs.stat_fs(kRootInode); };
    const auto answer = scene_.cluster.run<Result<StatFsReply>>(mount, ask);
    scene_.check("df after a fault", answer ? outcome_of(*answer) : Error(ErrorCode::kTimeout));
    scene_.end_danger(danger);
    scene_.mounts[mount].is_in_trouble = scene_.mounts[mount].is_late = false;
    if (sessions_.extract(mount).mapped() != scene_.fs(mount).session()) scene_.count("lost sessions");
  }
  for (size_t mount = 0; mount < kMounts; ++mount) {
    const SessionId session = scene_.fs(mount).session();
    if (sessions_.try_emplace(mount, session).first->second != session)
      scene_.fail(fmt::format("mount {} has lost its session without a cause", mount));
  }
}

}  // namespace cairn::rule_sim
