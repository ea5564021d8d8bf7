#include "tests/sim/faults/table_damage.h"

#include <algorithm>
#include <fmt/core.h>

#include "tests/sim/damaged_block.h"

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

SimNode* TableDamage::choose_node() {
  const std::optional<size_t> leader = cluster_.leading_master();
  if (outages_.options().rough || group_.is_changing() || !leader || !group_.masters_are_open() ||
      cluster_.registered_servers() < cluster_.servers())
    return nullptr;
  if (cluster_.masters() > 1 && random_.chance(1, 2)) {
    std::vector<size_t> followers = cluster_.wanted_masters();
    std::erase(followers, *leader);
    return &cluster_.master(followers[random_.below(followers.size())]);
  }
  return outages_.has_no_part_to_spare() ? nullptr : &cluster_.server(outages_.bad_server());
}

void TableDamage::begin() {
  SimNode* node = choose_node();
  if (node == nullptr) return;
  const std::vector<std::string> keys = keys_in_store(node->disk());
  if (keys.size() < kRecordsMin) return;
  const std::string& from = keys[random_.below(keys.size())];
  const size_t records = 1 + random_.below(kBlockRecordsMax);
  if (!damage_block(node->disk(), from, records, random_.below(kWritesBeforeMergeMax))) return;
  const bool shared = outages_.master_of(*node) && random_.chance(1, 2);
  if (shared) damage_checkpoints(node->disk(), "/master");
  run_.tell(fmt::format("fault: tables {}, {} records from kind {}{}", node->name(), records, from.front(),
                        shared ? ", and its checkpoints" : ""));
  outages_.count(kTables);
  node_ = node;
  since_ = outages_.now();
  next_step_at_ = since_ + some_time(random_, kUnnoticedMax);
  has_restarted_ = false;
}

void TableDamage::restart() {
  run_.tell("restart after damage: " + node_->name());
  outages_.crash(*node_, Crash::kProcess);
  outages_.restart(*node_);
  has_restarted_ = true;
  next_step_at_ = outages_.now() + kRestartTakes;
  if (outages_.master_of(*node_)) outages_.dead_sessions().master_starts(outages_.now());
}

// Returns true when the master has an intact state again.
bool TableDamage::tend_master(size_t master) {
  if (cluster_.fatal().starts_with(node_->name() + ": ") && !has_restarted_) {
    cluster_.forget_fatal();
    restart();
  }
  if (outages_.now() < next_step_at_ || group_.is_changing()) return false;
  MasterServer* server = cluster_.master_server(master);
  if (server == nullptr) {
    run_.tell("replacing " + node_->name());
    group_.replace(master, master, /*dead=*/true);
    return false;
  }
  if (has_restarted_) return server->open();
  has_restarted_ = server->open() && server->machine().state_hash();  // a fetched checkpoint has replaced it
  return false;
}

// Returns true when the lost copies are restored.
bool TableDamage::tend_server(ChunkServer& server) {
  const TimePoint now = outages_.now();
  if (!has_restarted_) {
    if (now >= next_step_at_ || server.store().failed()) restart();
    return false;
  }
  const std::optional<size_t> leader = cluster_.leading_master();
  if (now < next_step_at_ || server.reported_to() == 0 || !leader) return false;
  if (has_damaged_block(node_->disk(), "/data/kv")) run_.fail(node_->name() + " still uses its damaged index");
  const auto chunks = cluster_.master_server(*leader)->machine().chunks_to_repair(ChunkId(), UINT32_MAX);
  const auto is_of_a_file = [](const ChunkEntry& entry) { return entry.chunk.refs > 0; };
  return now >= next_step_at_ + kCopiesWait || (chunks && std::ranges::none_of(*chunks, is_of_a_file));
}

void TableDamage::tend() {
  if (node_ == nullptr) return;
  const std::optional<size_t> master = outages_.master_of(*node_);
  ChunkServer* server = cluster_.chunk_server(outages_.bad_server());
  if (master ? tend_master(*master) : server != nullptr && tend_server(*server)) {
    run_.tell("repaired: " + node_->name());
    outages_.stay_calm_until(outages_.now());
    node_ = nullptr;
  } else if (outages_.now() > since_ + kRepairedWithin) {
    run_.fail("the damaged tables of " + node_->name() + " are not repaired");
  }
}

}  // namespace cairn
