#include "tests/sim/faults/cluster_faults.h"

#include <algorithm>
#include <array>
#include <fmt/core.h>

#include "common/base/units.h"
#include "common/sim/sim_names.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/damaged_block.h"
#include "tests/sim/faults/late_return.h"
#include "tests/sim/footprint_check.h"

namespace cairn {

namespace {
// Less than a store's reserve (StoreOptions): it refuses writes, but can still commit and delete.
constexpr uint64_t kLeftOnFullDisk = 128 * kMiB;
// Time until writers have learned that data was refused by a full disk.
constexpr Duration kFullIsTold = 75s;
constexpr Duration kWallErrorMax = 20s;
constexpr Duration kChangeEnds = 120s;  // without other faults
}  // namespace

SimClusterOptions cluster_for_faults(uint64_t seed, const WorkloadOptions& options) {
  SimClusterOptions cluster;
  cluster.master.footprints = footprints_of(seed, options);
  const std::unique_ptr<Random> random = make_seeded_random(seed ^ 0x5eed);
  cluster.mounts = 1 + random->below(2);
  cluster.simulator.latency_max = std::chrono::microseconds(100 + random->below(4000));
  cluster.simulator.pool_max = std::chrono::microseconds(50 + random->below(3000));
  if (options.events && options.story) cluster.simulator.trace = options.story;
  cluster.master.state.open_kv = cluster.server.store.open_kv = open_damageable_store;
  cluster.client.names_local = options.names;
  cluster.client.hard = options.hard;
  cluster.server.store.hard_disk = has_hard_disks(seed);
  maybe_compress(seed, cluster.server.store);
  cluster.server.store.watched = has_passing_trouble(seed, options.faults);
  if (seed % 3 == 0) cluster.client.disk_cache = {.folder = "/cache", .bytes = kDiskCacheBytesMin};
  if (seed % 2 == 0) cluster.master.chunks.audit_period_ms = 5000;
  if (options.copies) cluster.client.clone_min_bytes = 1;  // most files are smaller than the default
  if (codes_chunks(seed)) {
    code_quickly(cluster);
    cluster.chunkservers = seed % 5 < 2 ? 6 : 3;
  }
  if (has_late_return(seed, options.faults)) prepare_late_return(seed, cluster);
  cluster.masters = options.masters != 0 ? options.masters : masters_of(seed);
  if (cluster.masters == 1) return cluster;
  cluster.spare_masters = 1;
  cluster.simulator.pool_works_late = random->chance(1, 2);
  cluster.drift_ppm_max = kDriftPpmMax;
  cluster.wall_error_max = kWallErrorMax;
  // Some logs are so short that masters need checkpoints from others.
  constexpr std::array<uint64_t, 3> kTrailing = {5, 50, 10'000};
  cluster.master.log_trailing_entries = kTrailing.at(random->below(kTrailing.size()));
  cluster.master.checkpoint_log_bytes = 16 * kKiB;
  return cluster;
}

// ---------------------------------------------------------------- the stages of a run

void ClusterFaults::begin_next() {
  const FaultOptions& options = outages_.options();
  const TimePoint now = outages_.now();
  if (now < outages_.calm_at() + (options.rough ? Duration::zero() : quiet_time_)) return;
  if (tables_.node() != nullptr || (!options.rough && outages_.dead_sessions().need_calm(now))) return;
  if (old_disk_.is_being_repaired() || trouble_.lasts()) return;
  quiet_time_ = 2s + some_time(random_, 4s);
  if (trouble_.maybe_begin()) return;
  const OldServerDisk::Step step = old_disk_.take_step();
  if (step == OldServerDisk::Step::kSaved) {
    outages_.stay_calm_until(now);
    quiet_time_ = some_time(random_, 1500ms);
  }
  if (step != OldServerDisk::Step::kNothing) return;
  if ((options.kinds & kTables) != 0 && (options.kinds == kTables || random_.chance(1, 16))) {
    tables_.begin();
    return;
  }
  const uint64_t kinds = kKindsOfFaults + (cluster_.masters() > 1 ? kKindsOfGroup : 0);
  const uint64_t drawn = random_.below(kinds + 1);
  const uint64_t bit = drawn < kKindsOfFaults ? drawn : drawn + 1;  // kRough is in between
  const uint32_t kind = drawn == kinds ? kLookups : 1U << bit;
  if ((options.kinds & kind) != 0) begin(kind);
}

void ClusterFaults::tend() {
  tables_.tend();
  trouble_.tend();
}

void ClusterFaults::finish() {
  const FaultOptions& options = outages_.options();
  old_disk_.wait_for_repair();
  while (tables_.node() != nullptr || trouble_.lasts()) {
    if (!run_.run_for(1s)) return;
  }
  // Repair may put two parts on one server, which is one fault too many beside rot.
  if (!has_late_return(options.seed, options.kinds) || (codes_chunks(options.seed) && has_rot())) return;
  while (outages_.next_due() || outages_.now() < outages_.calm_at()) {
    if (!run_.run_for(1s)) return;
  }
  const size_t server = random_.below(cluster_.servers());
  if (!run_.run_for(kWellAfter) || group_.is_changing() || cluster_.chunk_server(server) == nullptr) return;
  return_late(outages_, server);
}

void ClusterFaults::recover() {
  outages_.heal_all();
  if (!run_.run_for(1ms) || !wait_until_ready("the end of all faults")) return;
  const TimePoint limit = outages_.now() + kChangeEnds;
  while (group_.is_changing() && run_.run_for(1s)) {
    if (outages_.now() > limit) run_.fail("the change of the group does not end");
  }
}

bool ClusterFaults::wait_until_ready(const std::string& after) {
  const auto is_ready = [this] {
    bool all = group_.masters_are_open() && cluster_.registered_servers() == cluster_.servers();
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount)
      all = all && cluster_.file_system(mount) != nullptr;
    return all;
  };
  if (cluster_.simulator().run_until(is_ready, 60s)) return true;
  run_.fail("the cluster is not ready 60 s after " + after);
  return false;
}

// ---------------------------------------------------------------- single faults

void ClusterFaults::begin(uint32_t kind) {
  const FaultOptions& options = outages_.options();
  const Duration most = options.rough ? 12s : 5s;
  if (kind == kLookups) return disturb_lookups();
  if (kind == kRot) {
    // While servers are down, it could be the last copy.
    if (!options.rough && !outages_.has_no_part_to_spare()) flip_byte(cluster_.server(outages_.bad_server()));
    return;
  }
  if (kind > kRough) return group_.begin(kind, most);
  SimNode* node = &group_.some_master();
  if (kind == kKillServer || kind == kPowerServer || kind == kFull)
    node = &cluster_.server(random_.below(cluster_.servers()));
  if (kind == kKillMount) node = options.clients[random_.below(options.clients.size())];
  if (kind == kPause) node = &outages_.any_node(false);
  outages_.count(kind);
  if (kind == kFull) {
    fill_disk(*node);
  } else if (kind == kPowerAll) {
    run_.tell("fault: power-all");
    outages_.heal_all();
    cut_all_power();
    outages_.restart_all_later(2s);
  } else if (kind == kPartition || kind == kReset) {
    cut_or_reset(kind, most);
  } else if (kind == kKillMount && options.local_names && random_.chance(2, 3)) {
    kill_unheard(*node);
  } else if (outages_.is_well(*node)) {
    end_process(kind, *node, most);
  }
}

void ClusterFaults::cut_all_power() {
  outages_.cut_all_power(some_power_cut());
}

void ClusterFaults::end_process(uint32_t kind, SimNode& node, Duration most) {
  run_.tell("fault: " + fault_names(kind) + " " + node.name());
  if (kind == kPause) {
    node.pause();
  } else {
    outages_.crash(node, kind == kPowerServer || kind == kPowerMaster ? some_power_cut() : Crash::kProcess);
  }
  outages_.restart_later(node, some_time(random_, random_.chance(1, 3) ? 100ms : most));
}

// Kills a client after a time in which no master has received its changes.
void ClusterFaults::kill_unheard(SimNode& node) {
  if (!node.running()) return;
  run_.tell("fault: no node hears " + node.name());
  for (const size_t master : cluster_.wanted_masters())
    cluster_.simulator().block(node, cluster_.master(master));
  outages_.make_ill(node);
  outages_.plan(some_time(random_, 2s), [this, &node] {
    run_.tell("fault: kill-mount " + node.name());
    outages_.crash(node, Crash::kProcess);
    cluster_.simulator().unblock_all();
    outages_.restart_later(node, some_time(random_, 3s));
  });
}

void ClusterFaults::cut_or_reset(uint32_t kind, Duration most) {
  Simulator& simulator = cluster_.simulator();
  SimNode& a = outages_.any_node(true);
  SimNode& b = outages_.any_node(true);
  if (&a == &b) return;
  run_.tell("fault: " + fault_names(kind) + " " + a.name() + " " + b.name());
  if (kind == kReset) {
    simulator.reset_connections(a, b);
    return;
  }
  if (random_.chance(1, 2)) {
    simulator.block(a, b);
  } else {
    simulator.block_one_way(a, b);
  }
  outages_.plan(some_time(random_, most), [this, &a, &b] {
    run_.tell("unblocked: " + a.name() + " " + b.name());
    cluster_.simulator().unblock(a, b);
  });
}

void ClusterFaults::fill_disk(SimNode& node) {
  MemoryDisk& disk = node.memory_disk();
  const Result<DiskSpace> space = disk.space("/");
  if (!space) return;
  run_.tell("fault: full " + node.name());
  disk.set_capacity(space->total_bytes - space->free_bytes + kLeftOnFullDisk);
  const Duration time = some_time(random_, 5s);
  full_until_ = std::max(full_until_, outages_.now() + time + kFullIsTold);
  outages_.plan(time, [this, &node] {
    run_.tell("room again: " + node.name());
    node.memory_disk().set_capacity(SimClusterOptions{}.chunkserver_disk_bytes);
  });
}

// Prefers a byte that is not zero: segments are filled in advance with zeros that are never read.
void ClusterFaults::flip_byte(SimNode& node) {
  MemoryDisk& disk = node.memory_disk();
  const std::string folder = "/data/log";
  const Result<std::vector<std::string>> names = disk.list(folder);
  if (!names || names->empty()) return;
  const std::string path = folder + "/" + (*names)[random_.below(names->size())];
  const Result<uint64_t> size = disk.file_size(path);
  const Result<std::unique_ptr<File>> file = disk.open(path, OpenFlags{});
  if (!size || *size == 0 || !file) return;
  for (int tries = 0; tries < 200; ++tries) {
    const uint64_t offset = random_.below(std::min<uint64_t>(*size, uint64_t{1} << (12 + random_.below(16))));
    std::byte byte{};
    const Result<size_t> read = (*file)->read(offset, std::span(&byte, 1));
    if (!read || *read == 0 || byte == std::byte{0}) continue;
    run_.tell(fmt::format("fault: rot {} {} at {}", node.name(), path, offset));
    if (disk.flip_byte(path, offset)) outages_.count(kRot);
    return;
  }
}

// Only new connections need lookups, so one node loses all of its connections. A chunkserver may start again instead,
// and then remembers no address.
void ClusterFaults::disturb_lookups() {
  Simulator& simulator = cluster_.simulator();
  // A mount that has just started has not looked up the chunkservers yet, and could not reach any of them.
  const bool has_new_mount = outages_.counts().empty() || outages_.dead_sessions().left(outages_.now());
  const bool failing = random_.chance(1, 2) && !has_new_mount;
  const Duration delay = failing && random_.chance(1, 2) ? Duration::zero() : 1s + some_time(random_, 6s);
  SimNode& node = outages_.any_node(true);
  run_.tell(
      fmt::format("fault: lookups {} after {} ms, for {}", failing ? "fail" : "succeed", delay / 1ms, node.name()));
  outages_.count(kLookups);
  simulator.names().set_failing(failing);
  simulator.names().set_delay(delay);
  for (size_t i = 0; i < cluster_.masters(); ++i)
    simulator.reset_connections(node, cluster_.master(i));
  for (SimNode* client : outages_.options().clients)
    simulator.reset_connections(node, *client);
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    simulator.reset_connections(node, cluster_.server(i));
    if (&node != &cluster_.server(i) || outages_.is_ill(node) || random_.chance(1, 2)) continue;
    outages_.crash(node, Crash::kProcess);
    outages_.restart(node);
  }
  const Duration time = some_time(random_, 8s);
  outages_.plan(time, [this] { outages_.heal_lookups(); });
  outages_.stay_calm_until(outages_.now() + time + delay);
}

}  // namespace cairn
