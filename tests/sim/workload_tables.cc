// WorkloadRun: a bit changes in the tables of a chunkserver, or of a master that does not lead. No other fault begins
// until the damage is repaired. This file also does what systemd, the chunkserver's program and the operator do then.
#include <algorithm>

#include "tests/sim/damaged_block.h"
#include "tests/sim/workload_run.h"

namespace cairn {

namespace {
constexpr size_t kRecordsMin = 20;  // a new store has no chunk to lose
constexpr uint64_t kBlockRecordsMax = 40;
constexpr uint64_t kWritesBeforeMergeMax = 100;
constexpr Duration kUnnoticedMax = 8s;  // then something reads all records
constexpr Duration kRestartTakes = 3s;  // a chunkserver has also been compared by then
constexpr Duration kCopiesWait = 30s;   // chunks without a server for another copy stay as they are
constexpr Duration kRepairedWithin = 180s;
}  // namespace

// Returns null if no node may be damaged now.
SimNode* WorkloadRun::node_for_damage() {
  const std::optional<size_t> leader = cluster_.leading_master();
  if (rough_ || changing_ || !leader || !masters_are_open() || cluster_.registered_servers() < cluster_.servers())
    return nullptr;
  if (group() && random_->chance(1, 2)) {
    std::vector<size_t> followers = cluster_.wanted_masters();
    std::erase(followers, *leader);
    return &cluster_.master(followers[random_->below(followers.size())]);
  }
  // As for kRot, and on the same server: the copies on the others must be intact.
  if (cold_ && cluster_.servers() < kPartsMax) return nullptr;
  return &cluster_.server(seed_ % cluster_.servers());
}

void WorkloadRun::damage_tables() {
  SimNode* node = node_for_damage();
  if (!node) return;
  const std::vector<std::string> keys = keys_in_store(node->disk());
  if (keys.size() < kRecordsMin) return;
  const std::string& from = keys[random_->below(keys.size())];
  const size_t records = 1 + random_->below(kBlockRecordsMax);
  if (!damage_block(node->disk(), from, records, random_->below(kWritesBeforeMergeMax))) return;
  const bool shared = master_of(*node) && random_->chance(1, 2);
  if (shared) damage_checkpoints(node->disk(), "/master");
  tell(fmt::format("fault: tables {}, {} records from kind {}{}", node->name(), records, from.front(),
                   shared ? ", and its checkpoints" : ""));
  ++result_.faults;
  const TimePoint now = cluster_.simulator().now();
  damage_ = {.node = node, .since = now, .next = now + some_time(kUnnoticedMax)};
}

void WorkloadRun::restart_damaged() {
  tell("restart after damage: " + damage_.node->name());
  crash(*damage_.node, Crash::kProcess);
  restart(*damage_.node);
  damage_.restarted = true;
  damage_.next = cluster_.simulator().now() + kRestartTakes;
  if (master_of(*damage_.node)) dead_sessions_.master_starts(cluster_.simulator().now());
}

// Returns true when the master has an intact state again.
bool WorkloadRun::tend_damaged_master(size_t master) {
  if (cluster_.fatal().starts_with(damage_.node->name() + ": ") && !damage_.restarted) {
    cluster_.forget_fatal();
    restart_damaged();
  }
  if (cluster_.simulator().now() < damage_.next || changing_) return false;
  MasterServer* server = cluster_.master_server(master);
  if (server && damage_.restarted) return server->open();
  if (server) {
    if (server->open() && server->machine().state_hash())
      damage_.restarted = true;  // a fetched checkpoint has replaced it
    return false;
  }
  tell("replacing " + damage_.node->name());
  changing_ = true;
  cluster_.administrator().spawn(replace_master(master, master, /*dead=*/true));
  return false;
}

// Returns true when the lost copies are restored.
bool WorkloadRun::tend_damaged_server(ChunkServer& server) {
  const TimePoint now = cluster_.simulator().now();
  if (!damage_.restarted) {
    if (now >= damage_.next || server.store().failed()) restart_damaged();
    return false;
  }
  const std::optional<size_t> leader = cluster_.leading_master();
  if (now < damage_.next || server.reported_to() == 0 || !leader) return false;
  if (has_damaged_block(damage_.node->disk(), "/data/kv")) fail(damage_.node->name() + " still uses its damaged index");
  const auto chunks = cluster_.master_server(*leader)->machine().chunks_to_repair(ChunkId(), UINT32_MAX);
  const auto is_of_a_file = [](const ChunkEntry& entry) { return entry.chunk.refs > 0; };
  return now >= damage_.next + kCopiesWait || (chunks && std::ranges::none_of(*chunks, is_of_a_file));
}

void WorkloadRun::tend_damage() {
  if (!damage_.node) return;
  const TimePoint now = cluster_.simulator().now();
  const std::optional<size_t> master = master_of(*damage_.node);
  if (master ? tend_damaged_master(*master) : tend_damaged_server(*cluster_.chunk_server(seed_ % cluster_.servers()))) {
    tell("repaired: " + damage_.node->name());
    calm_at_ = std::max(calm_at_, now);
    damage_ = {};
  } else if (now > damage_.since + kRepairedWithin) {
    fail("the damaged tables of " + damage_.node->name() + " are not repaired");
  }
}

}  // namespace cairn
