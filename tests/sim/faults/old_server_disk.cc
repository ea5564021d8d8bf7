#include "tests/sim/faults/old_server_disk.h"

#include <algorithm>

namespace cairn {

namespace {
constexpr Duration kOldDiskIsRepaired = 180s;
constexpr uint32_t kAllChunks = 100'000;
}  // namespace

OldServerDisk::Step OldServerDisk::take_step() {
  const FaultOptions& options = outages_.options();
  if ((options.kinds & kOldServerDisk) == 0 || (options.seed % 8 != 1 && options.seed % 8 != 2)) return Step::kNothing;
  SimNode& node = cluster_.server(outages_.bad_server());
  if (!node.running() || outages_.any_is_ill() || !random_.chance(2, 3)) return Step::kNothing;
  if (!snapshot_) {
    outages_.run().tell("snapshot of " + node.name());
    snapshot_.emplace(node.memory_disk());
    return Step::kSaved;
  }
  outages_.run().tell("fault: " + fault_names(kOldServerDisk) + " " + node.name());
  outages_.count(kOldServerDisk);
  outages_.crash(node, random_.chance(1, 2) ? Crash::kPower : Crash::kProcess);  // the whole machine, or only its disk
  snapshot_->write_to(node.memory_disk());
  if (random_.chance(1, 2)) snapshot_.reset();
  outages_.restart_later(node, some_time(random_, random_.chance(1, 2) ? 100ms : 5000ms));
  needs_repair_ = true;
  return Step::kRestored;
}

// The leader has compared the server's chunks well after its return.
bool OldServerDisk::is_being_repaired() {
  if (!needs_repair_) return false;
  const ChunkServer* server = cluster_.chunk_server(outages_.bad_server());
  const std::optional<size_t> leader = cluster_.leading_master();
  if (server == nullptr || !leader || outages_.now() < outages_.calm_at() + kWellAfter) return true;
  const auto is_missing = [id = server->server()](const ReplicaRecord& piece) {
    return piece.server == id && piece.state == ReplicaState::kMissing;
  };
  const std::vector<ChunkEntry> chunks = cluster_.master_server(*leader)->machine().chunks({}, kAllChunks).value();
  needs_repair_ = std::ranges::any_of(chunks, [&is_missing](const ChunkEntry& entry) {
    return entry.chunk.refs > 0 && std::ranges::any_of(entry.chunk.pieces(), is_missing);
  });
  if (!needs_repair_) outages_.run().tell("the old disk is repaired");
  return needs_repair_;
}

void OldServerDisk::wait_for_repair() {
  const TimePoint limit = outages_.now() + kOldDiskIsRepaired;
  while (is_being_repaired() && outages_.run().run_for(1s)) {
    if (outages_.now() > limit) outages_.run().fail("the server with the old disk is not repaired");
  }
}

}  // namespace cairn
