// WorkloadRun: faults.
#include <algorithm>

#include "common/base/units.h"
#include "tests/sim/workload_run.h"

namespace cairn {

namespace {
// Less than a store's reserve (StoreOptions): it refuses writes, but can still commit and delete.
constexpr uint64_t kLeftOnFullDisk = 128 * kMiB;
// Time until writers have learned that data was refused by a full disk.
constexpr Duration kFullIsTold = 75s;

Crash power_cut(Random& random) {
  return random.chance(1, 2) ? Crash::kPower : Crash::kPowerKeepsPart;
}
}  // namespace

Duration WorkloadRun::some_time(Duration most) {
  return Duration(static_cast<int64_t>(1 + random_->below(static_cast<uint64_t>(most.count()))));
}

void WorkloadRun::crash(SimNode& node, Crash kind) {
  if (!node.running()) return;
  node.crash(kind);
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
    if (&node != &cluster_.mount_node(mount)) continue;
    abandon(mount);
    dead_sessions_.mount_died(cluster_.simulator().now());
    // Removals wait for its session to end, and each new leader gives that its full time again.
    if (group() && !rough_) calm_at_ = std::max(calm_at_, cluster_.simulator().now() + kSessionIsOver);
  }
}

void WorkloadRun::restart(SimNode& node) {
  ill_.erase(&node);
  if (node.paused()) node.resume();
  if (stopping_.erase(&node) != 0) crash(node, Crash::kProcess);
  if (node.running()) return;
  if (std::optional<size_t> master = master_of(node); master && cluster_.wanted(*master))
    cluster_.start_master(*master);
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    if (&node == &cluster_.server(i)) cluster_.start_server(i);
  }
  for (size_t i = 0; i < cluster_.mounts(); ++i) {
    if (&node == &cluster_.mount_node(i)) cluster_.start_mount(i);
  }
}

void WorkloadRun::restart_later(SimNode& node, Duration after) {
  ill_.insert(&node);
  TimePoint when = cluster_.simulator().now() + after;
  calm_at_ = std::max(calm_at_, when);
  if (master_of(node)) dead_sessions_.master_starts(when);
  later_.emplace(when, [this, &node] {
    tell("back: " + node.name());
    restart(node);
  });
}

SimNode& WorkloadRun::any_node(bool with_mounts) {
  std::vector<size_t> masters = cluster_.wanted_masters();
  size_t drawn = random_->below(masters.size() + cluster_.servers() + (with_mounts ? cluster_.mounts() : 0));
  if (drawn < masters.size()) return cluster_.master(masters[drawn]);
  drawn -= masters.size();
  if (drawn < cluster_.servers()) return cluster_.server(drawn);
  return cluster_.mount_node(drawn - cluster_.servers());
}

void WorkloadRun::cut_all_power() {
  Crash kind = power_cut(*random_);
  for (size_t i = 0; i < cluster_.mounts(); ++i)
    crash(cluster_.mount_node(i), kind);
  for (size_t i = 0; i < cluster_.servers(); ++i)
    crash(cluster_.server(i), kind);
  for (size_t i = 0; i < cluster_.masters(); ++i)
    crash(cluster_.master(i), kind);
}

void WorkloadRun::heal_all() {
  later_.clear();
  heal_lookups();
  cluster_.simulator().unblock_all();
  for (size_t i = 0; i < cluster_.servers(); ++i)
    cluster_.server(i).memory_disk().set_capacity(SimClusterOptions{}.chunkserver_disk_bytes);
  for (size_t i = 0; i < cluster_.masters(); ++i)
    restart(cluster_.master(i));
  for (size_t i = 0; i < cluster_.servers(); ++i)
    restart(cluster_.server(i));
  for (size_t i = 0; i < cluster_.mounts(); ++i)
    restart(cluster_.mount_node(i));
  ill_.clear();
}

bool WorkloadRun::may_be_full() {
  return cluster_.simulator().now() < full_until_;
}

// Data that is not durable may have failed in the background. The next write, fsync or close will report it.
bool WorkloadRun::may_be_lost(const Object& object) {
  return (rough_ || may_be_full()) && !object.model.clean();
}

void WorkloadRun::fill_disk(SimNode& node) {
  MemoryDisk& disk = node.memory_disk();
  Result<DiskSpace> space = disk.space("/");
  if (!space) return;
  tell("fault: full " + node.name());
  disk.set_capacity(space->total_bytes - space->free_bytes + kLeftOnFullDisk);
  TimePoint when = cluster_.simulator().now() + some_time(5s);
  calm_at_ = std::max(calm_at_, when);
  full_until_ = std::max(full_until_, when + kFullIsTold);
  later_.emplace(when, [this, &node] {
    tell("room again: " + node.name());
    node.memory_disk().set_capacity(SimClusterOptions{}.chunkserver_disk_bytes);
  });
}

// Prefers a byte that is not zero: segments are filled in advance with zeros that are never read.
void WorkloadRun::flip_byte(SimNode& node) {
  MemoryDisk& disk = node.memory_disk();
  const std::string folder = "/data/log";
  Result<std::vector<std::string>> names = disk.list(folder);
  if (!names || names->empty()) return;
  std::string path = folder + "/" + (*names)[random_->below(names->size())];
  Result<uint64_t> size = disk.file_size(path);
  Result<std::unique_ptr<File>> file = disk.open(path, OpenFlags{});
  if (!size || *size == 0 || !file) return;
  for (int tries = 0; tries < 200; ++tries) {
    uint64_t offset = random_->below(std::min<uint64_t>(*size, uint64_t{1} << (12 + random_->below(16))));
    std::byte byte{};
    Result<size_t> read = (*file)->read(offset, std::span(&byte, 1));
    if (!read || *read == 0 || byte == std::byte{0}) continue;
    tell(fmt::format("fault: rot {} {} at {}", node.name(), path, offset));
    Result<void> flipped = disk.flip_byte(path, offset);
    if (flipped) ++result_.faults;
    rotten_ = true;
    return;
  }
}

void WorkloadRun::cut_or_reset(uint32_t kind, Duration most) {
  SimNode& a = any_node(true);
  SimNode& b = any_node(true);
  if (&a == &b) return;
  tell("fault: " + fault_names(kind) + " " + a.name() + " " + b.name());
  if (kind == kReset) {
    cluster_.simulator().reset_connections(a, b);
    return;
  }
  if (random_->chance(1, 2)) {
    cluster_.simulator().block(a, b);
  } else {
    cluster_.simulator().block_one_way(a, b);
  }
  TimePoint when = cluster_.simulator().now() + some_time(most);
  calm_at_ = std::max(calm_at_, when);
  later_.emplace(when, [this, &a, &b] {
    tell("unblocked: " + a.name() + " " + b.name());
    cluster_.simulator().unblock(a, b);
  });
}

// Kills a mount after a time in which no master has received its changes.
void WorkloadRun::kill_unheard(SimNode& node) {
  if (!node.running()) return;
  tell("fault: no node hears " + node.name());
  for (size_t master : cluster_.wanted_masters())
    cluster_.simulator().block(node, cluster_.master(master));
  ill_.insert(&node);
  TimePoint when = cluster_.simulator().now() + some_time(2s);
  calm_at_ = std::max(calm_at_, when);
  later_.emplace(when, [this, &node] {
    tell("fault: kill-mount " + node.name());
    crash(node, Crash::kProcess);
    cluster_.simulator().unblock_all();
    restart_later(node, some_time(3s));
  });
}

void WorkloadRun::next_fault() {
  note_told_by_time();
  // Without kRough, there is one fault at a time, with a pause to recover.
  TimePoint now = cluster_.simulator().now();
  if (now < calm_at_ + (rough_ ? Duration::zero() : quiet_time_)) return;
  if (damage_.node || (!rough_ && dead_sessions_.need_calm(now))) return;
  if (old_disk_is_being_repaired()) return;
  quiet_time_ = 2s + some_time(4s);
  if (old_disk_fault()) return;
  if ((options_.faults & kTables) != 0 && (options_.faults == kTables || random_->chance(1, 16)))
    return damage_tables();
  const uint64_t kinds = kKindsOfFaults + (group() ? kKindsOfGroup : 0);
  uint64_t drawn = random_->below(kinds + 1);
  uint32_t kind =
      drawn == kinds ? kLookups : 1u << (drawn < kKindsOfFaults ? drawn : drawn + 1);  // kRough is in between
  if ((options_.faults & kind) == 0) return;
  if (kind == kLookups) return disturb_lookups();
  if (kind == kRot) {
    // While servers are down, it could be the last copy. Three servers with parts survive only one fault.
    if (!rough_ && !(cold_ && cluster_.servers() < kPartsMax)) flip_byte(cluster_.server(seed_ % cluster_.servers()));
    return;
  }
  Duration most = rough_ ? Duration(12s) : Duration(5s);
  if (kind > kRough) return group_fault(kind, most);
  SimNode* node = &some_master();
  if (kind == kKillServer || kind == kPowerServer) node = &cluster_.server(random_->below(cluster_.servers()));
  if (kind == kKillMount) node = &cluster_.mount_node(random_->below(cluster_.mounts()));
  if (kind == kPause) node = &any_node(false);
  ++result_.faults;
  if (kind == kFull) return fill_disk(cluster_.server(random_->below(cluster_.servers())));
  if (kind == kPowerAll) {
    tell("fault: power-all");
    heal_all();
    cut_all_power();
    for (size_t i : cluster_.wanted_masters())
      restart_later(cluster_.master(i), some_time(2s));
    for (size_t i = 0; i < cluster_.servers(); ++i)
      restart_later(cluster_.server(i), some_time(2s));
    for (size_t i = 0; i < cluster_.mounts(); ++i)
      restart_later(cluster_.mount_node(i), some_time(2s));
    return;
  }
  if (kind == kPartition || kind == kReset) return cut_or_reset(kind, most);
  if (kind == kKillMount && options_.names && random_->chance(2, 3)) return kill_unheard(*node);
  if (!node->running() || node->paused() || ill_.contains(node)) return;
  tell("fault: " + fault_names(kind) + " " + node->name());
  if (kind == kPause) {
    node->pause();
  } else {
    crash(*node, kind == kPowerServer || kind == kPowerMaster ? power_cut(*random_) : Crash::kProcess);
  }
  restart_later(*node, random_->chance(1, 3) ? some_time(100ms) : some_time(most));
}

}  // namespace cairn
