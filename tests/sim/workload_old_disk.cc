// WorkloadRun: a chunkserver's disk returns to an earlier state (kOldServerDisk).
#include <algorithm>

#include "tests/sim/workload_run.h"

namespace cairn {

namespace {
constexpr Duration kOldDiskIsRepaired = 180s;
constexpr uint32_t kAllChunks = 100'000;
}  // namespace

// Takes a snapshot, or returns to the one that it has taken. It is always the server on whose disk bytes flip, so that
// a run has only one bad disk. A run has few faults, so this one comes first in a quarter of the seeds.
bool WorkloadRun::old_disk_fault() {
  if ((options_.faults & kOldServerDisk) == 0 || (seed_ % 8 != 1 && seed_ % 8 != 2)) return false;
  SimNode& node = cluster_.server(server_with_old_disk());
  if (!node.running() || !ill_.empty() || !random_->chance(2, 3)) return false;
  if (!server_snapshot_) {
    tell("snapshot of " + node.name());
    server_snapshot_.emplace(node.memory_disk());
    calm_at_ = cluster_.simulator().now();
    quiet_time_ = some_time(1500ms);
    return true;
  }
  tell("fault: " + fault_names(kOldServerDisk) + " " + node.name());
  ++result_.faults;
  crash(node, random_->chance(1, 2) ? Crash::kPower : Crash::kProcess);  // the whole machine, or only its disk
  server_snapshot_->write_to(node.memory_disk());
  if (random_->chance(1, 2)) server_snapshot_.reset();
  restart_later(node, random_->chance(1, 2) ? some_time(100ms) : some_time(5s));
  has_old_disk_ = true;
  return true;
}

// No other fault may begin meanwhile, because the replicas that are up to date must stay reachable. The leader has
// compared the server's chunks well after its return.
bool WorkloadRun::old_disk_is_being_repaired() {
  if (!has_old_disk_) return false;
  const ChunkServer* server = cluster_.chunk_server(server_with_old_disk());
  const std::optional<size_t> leader = cluster_.leading_master();
  if (server == nullptr || !leader || cluster_.simulator().now() < calm_at_ + kWellAfter) return true;
  const auto is_missing = [id = server->server()](const ReplicaRecord& piece) {
    return piece.server == id && piece.state == ReplicaState::kMissing;
  };
  const std::vector<ChunkEntry> chunks = cluster_.master_server(*leader)->machine().chunks({}, kAllChunks).value();
  has_old_disk_ = std::ranges::any_of(chunks, [&is_missing](const ChunkEntry& entry) {
    return entry.chunk.refs > 0 && std::ranges::any_of(entry.chunk.pieces(), is_missing);
  });
  if (!has_old_disk_) tell("the old disk is repaired");
  return has_old_disk_;
}

void WorkloadRun::wait_for_repair_of_old_disk() {
  const TimePoint limit = cluster_.simulator().now() + kOldDiskIsRepaired;
  while (old_disk_is_being_repaired() && run_for(1s)) {
    if (cluster_.simulator().now() > limit) fail("the server with the old disk is not repaired");
  }
}

}  // namespace cairn
