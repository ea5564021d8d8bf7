#include "tests/support/sim_cluster.h"

#include <algorithm>
#include <utility>

#include "chunkserver/servers_by_label.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/sim/memory_store.h"
#include "fs/client/master/leader_finder.h"

namespace cairn {

namespace {

constexpr uint16_t kMasterPort = 9400;
constexpr uint16_t kServerPort = 9410;
constexpr Duration kChangeAttempt = std::chrono::seconds(20);  // a repeated request continues where it stopped
constexpr Duration kChangeAgain = std::chrono::milliseconds(200);

// A program of the cluster. A task starts it, because starting may wait. Tasks end before the objects that they use.
struct MasterProgram {
  MasterProgram(World& world, MasterSettings settings) : tasks(world.executor(), world.clock()) {
    tasks.spawn(run(*this, world, std::move(settings)));
  }
  static Task<void> run(MasterProgram& self, World& world, MasterSettings settings) {
    Result<std::unique_ptr<MasterServer>> started = co_await MasterServer::start(world, std::move(settings));
    if (started) {
      self.server = std::move(*started);
    } else {
      log_warning("sim.master_failed", "error={}", quoted(started.error().message()));
    }
  }
  std::unique_ptr<MasterServer> server;
  TaskGroup tasks;
};

// Changes the group of masters.
struct AdministratorProgram {
  AdministratorProgram(World& world, const std::vector<Address>& addresses)
      : masters(world, addresses, "cairn-admin"), tasks(world.executor(), world.clock()) {
    masters.start();
  }
  LeaderFinder masters;
  TaskGroup tasks;
};

// With watched disks, the server is restarted as in the real program, so that they can return.
struct ServerProgram {
  ServerProgram(World& world, const ChunkServerSettings& settings) : tasks(world.executor(), world.clock()) {
    if (settings.store.watched) {
      restarting.emplace(world, std::vector{settings}, "", settings.on_fatal);
    } else {
      plain.emplace(world, settings);
    }
    tasks.spawn(run(plain ? plain->start() : restarting->start()));
  }
  Task<void> run(Task<Result<void>> start) {
    const Result<void> started = co_await std::move(start);
    if (!started) log_warning("sim.server_failed", "error={}", quoted(started.error().message()));
  }
  ChunkServer* server() { return plain ? &*plain : restarting->server(); }

  std::optional<ChunkServer> plain;
  std::optional<ServersByLabel> restarting;
  TaskGroup tasks;
};

struct MountProgram {
  using OnMount = std::function<std::unique_ptr<MountUser>(World&, FileSystem&)>;
  MountProgram(World& world, ClientOptions options, OnMount on_mount_in)
      : on_mount(std::move(on_mount_in)), tasks(world.executor(), world.clock()) {
    tasks.spawn(run(*this, world, std::move(options)));
  }
  ~MountProgram() {
    if (user) user->abandon();
    file_system.reset();
  }
  static Task<void> run(MountProgram& self, World& world, ClientOptions options) {
    while (!self.file_system) {  // repeat until a master is available
      Result<std::unique_ptr<FileSystem>> connected = co_await FileSystem::connect(world, options);
      if (connected) self.file_system = std::move(*connected);
    }
    if (self.on_mount) self.user = self.on_mount(world, *self.file_system);
  }
  OnMount on_mount;
  std::unique_ptr<MountUser> user;
  std::unique_ptr<FileSystem> file_system;
  TaskGroup tasks;
};

}  // namespace

SimNodeOptions SimCluster::node_options(SimNodeOptions options) {
  Random& random = simulator_.random();
  if (options_.drift_ppm_max > 0) {
    auto most = static_cast<uint64_t>(options_.drift_ppm_max);
    options.drift_ppm = static_cast<int64_t>(random.below(2 * most + 1)) - options_.drift_ppm_max;
  }
  if (options_.wall_error_max > Duration::zero()) {
    auto most = static_cast<uint64_t>(options_.wall_error_max.count());
    options.wall_error = Duration(static_cast<int64_t>(random.below(2 * most + 1))) - options_.wall_error_max;
  }
  return options;
}

SimCluster::SimCluster(uint64_t seed, SimClusterOptions options)
    : options_(std::move(options)),
      own_simulator_(std::make_unique<Simulator>(seed, options_.simulator)),
      simulator_(*own_simulator_) {
  add_nodes();
}

SimCluster::SimCluster(Simulator& simulator, std::string prefix, SimClusterOptions options)
    : options_(std::move(options)), simulator_(simulator), prefix_(std::move(prefix)) {
  add_nodes();
}

void SimCluster::add_nodes() {
  if (options_.masters == 0) options_.masters = options_.mounts > 1 ? 3 : 1;
  for (size_t i = 0; i < options_.masters + options_.spare_masters; ++i)
    masters_.push_back({.node = &add_node(i == 0 ? "master" : "master" + std::to_string(i), node_options()),
                        .wanted = i < options_.masters});
  for (size_t i = 0; i < options_.chunkservers; ++i) {
    servers_.push_back(
        &add_node("server" + std::to_string(i), node_options({.disk_bytes = options_.chunkserver_disk_bytes})));
  }
  for (size_t i = 0; i < options_.mounts; ++i) {
    SimNodeOptions machine = node_options();
    mounts_.push_back(&add_node("mount" + std::to_string(i), machine));
    if (options_.kernels) kernels_.push_back(&add_node("kernel" + std::to_string(i), machine));
  }
  if (masters_.size() > 1) administrator_ = &add_node("admin", node_options());
}

// Programs must end before their nodes are destroyed.
SimCluster::~SimCluster() {
  std::vector<SimNode*> all = mounts_;
  all.insert(all.end(), kernels_.begin(), kernels_.end());
  all.insert(all.end(), servers_.begin(), servers_.end());
  if (administrator_) all.push_back(administrator_);
  for (const Master& master : masters_)
    all.push_back(master.node);
  for (SimNode* node : all) {
    if (node->running()) node->crash(Crash::kProcess);
  }
}

Address SimCluster::address_of(size_t i) const {
  return {.kind = Address::Kind::kTcp, .host_or_path = masters_[i].node->name(), .port = kMasterPort};
}

std::vector<size_t> SimCluster::wanted_masters() const {
  std::vector<size_t> all;
  for (size_t i = 0; i < masters_.size(); ++i) {
    if (masters_[i].wanted) all.push_back(i);
  }
  return all;
}

std::vector<Address> SimCluster::addresses() const {
  std::vector<Address> all;
  for (size_t i : wanted_masters())
    all.push_back(address_of(i));
  return all;
}

void SimCluster::start_master(size_t i) {
  MasterSettings settings = options_.master;
  settings.folder = "/master";
  settings.listen = master(i).name() + ":" + std::to_string(kMasterPort);
  settings.make_cluster = i == 0 && !group_made_;
  settings.join = !settings.make_cluster;
  settings.expected_servers = static_cast<uint32_t>(options_.chunkservers);
  if (!settings.state.open_kv) settings.state.open_kv = open_memory_store;
  settings.program = "cairn-master";
  settings.on_fatal = [this, i](const Error& error) {
    if (fatal_.empty()) fatal_ = master(i).name() + ": " + error.message();
  };
  master(i).start([settings](World& world) { return std::make_shared<MasterProgram>(world, settings); });
}

void SimCluster::start_server(size_t i) {
  ChunkServerSettings settings = options_.server;
  settings.folders = {"/data"};
  for (size_t disk = 1; disk < disks(i); ++disk)
    settings.folders.push_back("/disk" + std::to_string(disk) + "/data");
  settings.disks_below = [node = servers_[i]](const std::string& folder) {
    const std::string name = "disk" + std::to_string(node->disks().number_of(folder));
    return DisksBelow{name, std::vector<std::string>(1, name)};
  };
  settings.listen = servers_[i]->name() + ":" + std::to_string(kServerPort);
  for (const Address& address : addresses())
    settings.masters.push_back(to_string(address));
  if (!settings.store.open_kv) settings.store.open_kv = open_memory_store;
  settings.program = "cairn-chunkserver";
  if (i < options_.domains.size()) settings.domain = options_.domains[i];
  servers_[i]->start([settings](World& world) { return std::make_shared<ServerProgram>(world, settings); });
}

size_t SimCluster::add_disk(size_t i, uint64_t capacity_bytes) {
  const size_t disk = disks(i);
  servers_[i]->disks().mount("/disk" + std::to_string(disk),
                             capacity_bytes == 0 ? options_.chunkserver_disk_bytes : capacity_bytes);
  return disk;
}

void SimCluster::set_disk_lost(size_t i, size_t disk, bool lost) {
  const bool ran = servers_[i]->running();
  if (ran) servers_[i]->crash(Crash::kProcess);
  servers_[i]->disks().at(disk).set_detached(lost);
  if (lost) {
    lost_disks_.emplace(i, disk);
  } else {
    lost_disks_.erase(std::pair(i, disk));
  }
  bool has_disk = false;
  for (size_t one = 0; one < disks(i); ++one)
    has_disk = has_disk || !lost_disks_.contains(std::pair(i, one));
  if (ran && has_disk) start_server(i);
}

void SimCluster::start_mount(size_t i) {
  ClientOptions options = options_.client;
  options.masters = addresses();
  options.host = mounts_[i]->name();
  options.program = "cairn-sim";
  options.mountpoint = "/mnt/" + options.host;  // only mounts get leases
  if (options_.before_mount) options_.before_mount(i, options);
  MountProgram::OnMount on_mount;
  if (options_.on_mount) on_mount = [this, i](World& world, FileSystem& fs) { return options_.on_mount(i, world, fs); };
  // The factory outlives the process, so it must not keep the StateMemory.
  mounts_[i]->start([options, on_mount](World& world) mutable {
    ClientOptions own = options;
    options.memory.reset();
    return std::make_shared<MountProgram>(world, std::move(own), on_mount);
  });
}

FileSystem* SimCluster::file_system(size_t i) {
  MountProgram* program = mounts_[i]->running() ? mounts_[i]->program<MountProgram>() : nullptr;
  return program ? program->file_system.get() : nullptr;
}

MasterServer* SimCluster::master_server(size_t i) {
  MasterProgram* program = master(i).running() ? master(i).program<MasterProgram>() : nullptr;
  return program ? program->server.get() : nullptr;
}

std::optional<size_t> SimCluster::leading_master() {
  std::optional<size_t> found;
  for (size_t i = 0; i < masters_.size(); ++i) {
    MasterServer* server = master_server(i);
    if (!server || !server->open() || !server->log().leading() || master(i).paused()) continue;
    if (!found || server->log().term() > master_server(*found)->log().term()) found = i;
  }
  return found;
}

ChunkServer* SimCluster::chunk_server(size_t i) {
  ServerProgram* program = servers_[i]->running() ? servers_[i]->program<ServerProgram>() : nullptr;
  return program ? program->server() : nullptr;
}

size_t SimCluster::registered_servers() {
  size_t count = 0;
  for (size_t i = 0; i < servers_.size(); ++i) {
    ChunkServer* server = chunk_server(i);
    count += server && server->reported_to() > 0;
  }
  return count;
}

bool SimCluster::wait_for_mount(size_t i, Duration limit) {
  return simulator_.run_until([&] { return file_system(i) != nullptr; }, limit);
}

// ---- the group of masters

Machine& SimCluster::machine() {
  MasterServer* server = master_server(leader_index());
  CHECK(server != nullptr);
  return server->machine();
}

void SimCluster::restart_leader(Crash kind) {
  const size_t old = leader_index();
  master(old).crash(kind);
  start_master(old);
}

void SimCluster::pause_masters() {
  for (size_t i : wanted_masters())
    master(i).pause();
}

void SimCluster::resume_masters() {
  for (size_t i : wanted_masters())
    master(i).resume();
}

void SimCluster::crash_masters(Crash kind) {
  for (size_t i : wanted_masters())
    master(i).crash(kind);
}

void SimCluster::start_masters() {
  for (size_t i : wanted_masters())
    start_master(i);
}

void SimCluster::block_masters(SimNode& node) {
  for (size_t i : wanted_masters())
    simulator_.block(master(i), node);
}

void SimCluster::block_masters_to(SimNode& node) {
  for (size_t i : wanted_masters())
    simulator_.block_one_way(master(i), node);
}

Task<void> SimCluster::add_master(size_t i) {
  masters_[i].wanted = true;
  if (!master(i).running()) start_master(i);
  auto& administrator = *administrator_->program<AdministratorProgram>();
  for (;;) {
    TimePoint deadline = administrator_->clock().now() + kChangeAttempt;
    AddMasterRequest request{.address = to_string(address_of(i))};
    Result<AddMasterReply> added =
        co_await administrator.masters.ask_once(std::move(request), deadline, kChangeAttempt);
    if (added) co_return;
    log_info("sim.not_added", "master={} error={}", master(i).name(), quoted(added.error().message()));
    Result<void> slept = co_await administrator.tasks.sleep_for(kChangeAgain);
    if (!slept) co_return;
  }
}

// It is not started again, whether the removal succeeds or not.
Task<void> SimCluster::remove_master(size_t i) {
  masters_[i].wanted = false;
  auto& administrator = *administrator_->program<AdministratorProgram>();
  for (;;) {
    TimePoint deadline = administrator_->clock().now() + kChangeAttempt;
    Result<MasterStatusReply> status = co_await administrator.masters.ask_once(MasterStatusRequest{}, deadline);
    if (status && status->leading) {
      auto member = std::ranges::find_if(status->members, [&](const auto& known) {
        Result<Address> address = parse_address(known.address);
        return address && *address == address_of(i);
      });
      if (member == status->members.end()) co_return;
      RemoveMasterRequest request{.master = member->master};
      Result<EmptyReply> removed =
          co_await administrator.masters.ask_once(std::move(request), deadline, kChangeAttempt);
      if (!removed)
        log_info("sim.not_removed", "master={} error={}", master(i).name(), quoted(removed.error().message()));
    }
    Result<void> slept = co_await administrator.tasks.sleep_for(kChangeAgain);
    if (!slept) co_return;
  }
}

Task<void> SimCluster::transfer_leadership(MasterId to) {
  auto& administrator = *administrator_->program<AdministratorProgram>();
  TimePoint deadline = administrator_->clock().now() + kChangeAttempt;
  auto done = co_await administrator.masters.ask_once(TransferLeadershipRequest{.to = to}, deadline, kChangeAttempt);
  if (!done) log_info("sim.not_transferred", "error={}", quoted(done.error().message()));
}

void SimCluster::stop_master(size_t i) {
  if (MasterServer* server = master_server(i)) master(i).spawn(server->stop());
}

void SimCluster::wipe_master(size_t i) {
  if (master(i).running()) master(i).crash(Crash::kPower);
  Result<void> removed = master(i).memory_disk().remove_tree("/master");
  if (removed) removed = master(i).memory_disk().sync_folder("/");
  CHECK(removed);
}

void SimCluster::lose_masters(size_t successor) {
  for (size_t i = 0; i < masters_.size(); ++i) {
    wipe_master(i);
    masters_[i].wanted = i == successor;
  }
}

Task<void> SimCluster::add_all_masters(std::shared_ptr<bool> done) {
  std::vector<size_t> all = wanted_masters();
  for (size_t i : all) {
    if (i != 0) co_await add_master(i);
  }
  *done = true;
}

bool SimCluster::make_group() {
  std::vector<Address> known = addresses();
  administrator_->start([known](World& world) { return std::make_shared<AdministratorProgram>(world, known); });
  simulator_.run_for(Duration::zero());
  auto done = std::make_shared<bool>(false);
  administrator_->spawn(add_all_masters(done));
  group_made_ = simulator_.run_until([&] { return *done; }, std::chrono::seconds(60));
  return group_made_;
}

bool SimCluster::start() {
  for (size_t i : wanted_masters())
    start_master(i);
  for (size_t i = 0; i < servers_.size(); ++i)
    start_server(i);
  for (size_t i = 0; i < mounts_.size(); ++i)
    start_mount(i);
  auto ready = [&] {
    for (size_t i : wanted_masters()) {
      if (!master_server(i)) return false;
    }
    if (registered_servers() < servers_.size()) return false;
    for (size_t i = 0; i < mounts_.size(); ++i) {
      if (!file_system(i)) return false;
    }
    return true;
  };
  if (administrator_ && !group_made_ && !make_group()) return false;
  return simulator_.run_until(ready, std::chrono::seconds(60));
}

}  // namespace cairn
