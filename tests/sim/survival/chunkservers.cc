#include "tests/sim/survival/chunkservers.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "chunkserver/servers_by_label.h"
#include "common/base/log.h"

namespace cairn::survival {

namespace {

constexpr uint64_t kDirectoryBytes = 8ull << 30;
// The masters' patience, and the time that a last heartbeat may have been under way.
constexpr Duration kDiscovery = std::chrono::milliseconds(ChunkOptions{}.server_dead_ms + 100);

// A node of the simulator, on a machine that other nodes may share.
class OnMachine final : public World {
 public:
  OnMachine(World& node, std::string boot_id) : node_(node), boot_id_(std::move(boot_id)) {}
  Executor& executor() override { return node_.executor(); }
  Clock& clock() override { return node_.clock(); }
  Random& random() override { return node_.random(); }
  Disk& disk() override { return node_.disk(); }
  Transport& transport() override { return node_.transport(); }
  Metrics& metrics() override { return node_.metrics(); }
  std::unique_ptr<BlockingPool> make_pool(std::string name, size_t threads) override {
    return node_.make_pool(std::move(name), threads);
  }
  std::string boot_id() override { return boot_id_; }

 private:
  World& node_;
  const std::string boot_id_;
};

struct Process {
  Process(World& node, std::string boot_id, ChunkServerSettings settings)
      : world(node, std::move(boot_id)),
        servers(world, {std::move(settings)}, "", nullptr),
        tasks(node.executor(), node.clock()) {
    tasks.spawn(start());
  }
  Task<void> start() {
    const Result<void> started = co_await servers.start();
    if (!started) log_warning("sim.server_failed", "error={}", quoted(started.error().message()));
    serves = started.has_value();
  }
  Task<void> stop() {
    if (std::exchange(stopping, true)) co_return;
    co_await servers.stop();
    serves = false;
  }
  // Reads from a disk, as the scrubber would sooner or later.
  Task<void> use_disks() const {
    if (ChunkServer* server = servers.server()) (void)co_await server->store().list({}, 1);
  }

  OnMachine world;
  ServersByLabel servers;
  bool serves = false, stopping = false;
  TaskGroup tasks;
};

Process* serving(SimNode& node) {
  Process* process = node.running() ? node.program<Process>() : nullptr;
  return process && process->serves && process->servers.server() ? process : nullptr;
}

}  // namespace

Chunkservers::Directory::Directory(SimNode& node, size_t disk_in, uint64_t& changes)
    : disk(disk_in),
      mountpoint("/mnt" + std::to_string(node.disks().size())),
      memory(node.disks().mount(mountpoint, kDirectoryBytes)),
      watch(node.disk(), mountpoint + "/data", changes) {}

Chunkservers::~Chunkservers() {
  for (const Server& server : servers_) {
    if (server.node->running()) server.node->crash(Crash::kProcess);
  }
}

// ---- starting and stopping

size_t Chunkservers::add(const ServerPlan& plan) {
  const size_t number = servers_.size();
  Server& server = servers_.emplace_back();
  server.node = &cluster_.simulator().add_node("server" + std::to_string(number));
  server.machine = plan.machine;
  server.domain = plan.domain;
  server.has_label = plan.has_label;
  for (size_t disk : plan.disks)
    mount(server, disk);
  start(number);
  return number;
}

void Chunkservers::mount(Server& server, size_t disk) {
  server.directories.emplace_back(*server.node, disk, changes_).memory.set_speed(speed_);
}

void Chunkservers::start(size_t number) {
  Server& server = servers_[number];
  // With only new directories, it would be another chunkserver at the same address.
  const auto was_used = [](const Directory& one) { return one.watch.was_opened(); };
  const auto has_identity = [&](const Directory& one) { return was_used(one) && one.configured && !one.pulled_at; };
  const bool is_new = std::ranges::none_of(server.directories, was_used);
  if (server.node->running() || server.destroyed) return;
  if (!is_new && std::ranges::none_of(server.directories, has_identity)) return;

  ChunkServerSettings settings{.listen = address(number), .domain = server.domain, .program = "cairn-chunkserver"};
  std::map<std::string, DisksBelow> below;
  for (const Directory& directory : server.directories) {
    if (!directory.configured) continue;
    const std::string& folder = settings.folders.emplace_back(directory.mountpoint + "/data");
    below[folder] = {.filesystem = server.node->name() + folder, .devices = {"disk" + std::to_string(directory.disk)}};
  }
  settings.disks_below = [below](const std::string& folder) { return below.at(folder); };
  for (const Address& master : cluster_.addresses())
    settings.masters.push_back(to_string(master));
  if (server.has_label) settings.labels = {kLabel};
  settings.store.open_kv = open_watched_store;
  settings.store.watched = true;
  settings.store.reserve_bytes = reserve_bytes_;
  const std::string boot_id = fmt::format("machine{}-boot-{}", server.machine, boots_[server.machine]);
  server.node->start([=](World& node) { return std::make_shared<Process>(node, boot_id, settings); });
}

void Chunkservers::restart(size_t number) {
  Server& server = servers_[number];
  if (server.node->running()) {
    server.node->crash(Crash::kProcess);
    server.ended_at = cluster_.simulator().now();
  }
  start(number);
}

void Chunkservers::stop(const Numbers& numbers) {
  for (size_t number : numbers) {
    if (Process* process = serving(*servers_[number].node)) servers_[number].node->spawn(process->stop());
  }
  for (size_t number : numbers) {
    SimNode& node = *servers_[number].node;
    if (!node.running()) continue;
    cluster_.simulator().run_until([&] { return !serving(node); }, std::chrono::seconds(30));
    node.crash(Crash::kProcess);
    servers_[number].ended_at = cluster_.simulator().now();
  }
}

void Chunkservers::crash(const Numbers& numbers) {
  std::set<size_t> powered;
  for (size_t number : all()) {
    if (!numbers.contains(number)) powered.insert(servers_[number].machine);
  }
  for (size_t number : numbers) {
    Server& server = servers_[number];
    const bool ran = server.node->running(), loses_power = !powered.contains(server.machine);
    if (ran) server.ended_at = cluster_.simulator().now();
    if (loses_power) ++boots_[server.machine];
    if (ran || loses_power) server.node->crash(loses_power ? Crash::kPower : Crash::kProcess);
  }
}

void Chunkservers::destroy(size_t number) {
  crash({number});
  servers_[number].destroyed = true;
}

// ---- disks and domains

Numbers Chunkservers::pull_disk(size_t disk) {
  Numbers users;
  for (size_t number : all()) {
    for (Directory& directory : servers_[number].directories) {
      if (directory.disk != disk || !directory.configured || directory.pulled_at) continue;
      directory.pulled_at = cluster_.simulator().now();
      directory.memory.set_detached(true);
      directory.watch.set_failing(true);
      users.insert(number);
    }
  }
  for (size_t number : users) {
    if (Process* process = serving(*servers_[number].node)) {
      servers_[number].node->spawn(process->use_disks());
    } else if (servers_[number].node->running()) {
      restart(number);
    }
  }
  return users;
}

void Chunkservers::shrink_disks(size_t number, uint64_t free_bytes) {
  Server& server = servers_[number];
  const std::vector<DiskReport> disks = serving(*server.node)->servers.server()->store().disk_reports();
  for (const DiskReport& disk : disks) {
    for (Directory& directory : server.directories) {
      if (disk.folder == directory.mountpoint + "/data" && disk.total_bytes > 0)
        directory.memory.set_capacity(disk.total_bytes - disk.free_bytes + free_bytes / disks.size());
    }
  }
  server.has_shrunk = true;
}

void Chunkservers::restore_disks(size_t number) {
  for (Directory& directory : servers_[number].directories)
    directory.memory.set_capacity(kDirectoryBytes);
  servers_[number].has_shrunk = false;
}

void Chunkservers::put_back_disk(size_t disk) {
  for (size_t number : all()) {
    bool uses = false;
    for (Directory& directory : servers_[number].directories) {
      if (directory.disk != disk || !directory.configured) continue;
      directory.pulled_at.reset();
      directory.memory.set_detached(false);
      directory.watch.set_failing(false);
      uses = true;
    }
    if (uses) restart(number);
  }
}

void Chunkservers::add_directory(size_t number, size_t disk) {
  mount(servers_[number], disk);
  restart(number);
}

void Chunkservers::drop_directories(size_t number, size_t disk) {
  std::deque<Directory>& directories = servers_[number].directories;
  const auto stays = [](const Directory& one) { return one.watch.was_opened() && one.configured && !one.pulled_at; };
  if (std::ranges::none_of(directories, stays)) return;
  for (Directory& directory : directories)
    directory.configured = directory.configured && !(directory.disk == disk && directory.pulled_at);
  restart(number);
}

void Chunkservers::set_domain(size_t number, std::string domain) {
  servers_[number].domain = std::move(domain);
  restart(number);
}

// ---- their state

Numbers Chunkservers::all() const {
  Numbers numbers;
  for (size_t number = 0; number < servers_.size(); ++number) {
    if (!servers_[number].removed) numbers.insert(number);
  }
  return numbers;
}

Numbers Chunkservers::running() const {
  Numbers numbers = all();
  std::erase_if(numbers, [this](size_t number) { return !servers_[number].node->running(); });
  return numbers;
}

bool Chunkservers::has_registered(const Server& server) {
  const Process* process = serving(*server.node);
  return process && process->servers.server()->reported_to() > 0;
}

bool Chunkservers::have_all_registered() const {
  return std::ranges::all_of(servers_, [](const Server& one) { return !one.node->running() || has_registered(one); });
}

DiskSpace Chunkservers::space(size_t number) const {
  if (!has_shrunk(number)) return {.total_bytes = kDirectoryBytes, .free_bytes = kDirectoryBytes / 2};
  const Process* process = serving(*servers_[number].node);
  if (!process) return {.total_bytes = kDirectoryBytes};
  const StoreSpace space = process->servers.server()->store().space();
  return {.total_bytes = space.total_bytes, .free_bytes = space.free_bytes};
}

std::string Chunkservers::address(size_t number) const {
  return "tcp:" + servers_[number].node->name() + ":9410";
}

Place Chunkservers::place(size_t number, const Directory& directory) const {
  return {directory.disk, number, servers_[number].machine, servers_[number].domain};
}

std::vector<Place> Chunkservers::places(const Numbers& numbers) const {
  std::vector<Place> found;
  for (size_t number : numbers) {
    for (const Directory& directory : servers_[number].directories) {
      if (directory.configured) found.push_back(place(number, directory));
    }
  }
  return found;
}

std::vector<MemoryDisk*> Chunkservers::filesystems(const Place& place) const {
  std::vector<MemoryDisk*> found;
  for (const Directory& directory : servers_[place.server].directories) {
    if (directory.disk == place.disk) found.push_back(&directory.memory);
  }
  return found;
}

std::set<size_t> Chunkservers::pulled_disks() const {
  std::set<size_t> disks;
  for (size_t number : all()) {
    for (const Directory& directory : servers_[number].directories) {
      if (directory.configured && directory.pulled_at) disks.insert(directory.disk);
    }
  }
  return disks;
}

std::vector<Holder> Chunkservers::holders() const {
  std::vector<Holder> found;
  for (size_t number : all()) {
    for (const Directory& directory : servers_[number].directories) {
      if (directory.configured)
        found.push_back({place(number, directory), &directory.watch, directory.mountpoint + "/data"});
    }
  }
  return found;
}

std::vector<Place> Chunkservers::readable() const {
  return readable_or_undiscovered({}).value();
}

bool Chunkservers::is_recent(TimePoint time) const {
  return cluster_.simulator().now() < time + kDiscovery;
}

std::optional<std::vector<Place>> Chunkservers::readable_or_undiscovered(
    const std::vector<ServerStatus>& reported) const {
  std::vector<Place> found;
  for (size_t number : all()) {
    const Server& server = servers_[number];
    const auto status = std::ranges::find(reported, address(number), &ServerStatus::address);
    const bool seems_up = status != reported.end() && status->alive;
    const bool end_is_undiscovered = seems_up && is_recent(server.ended_at) && !has_registered(server);
    if (end_is_undiscovered && server.node->running()) return std::nullopt;
    // It may have registered while the answer was on its way.
    if (seems_up && is_recent(server.ended_at) && status->domain != server.domain) return std::nullopt;
    if (!end_is_undiscovered && !server.node->running()) continue;
    // The report of a process that has ended may count directories that were given up since.
    const auto pulled = std::ranges::count_if(server.directories, [&](const Directory& one) {
      return (one.configured || end_is_undiscovered) && one.pulled_at;
    });
    const bool seems_whole = seems_up && status->space.stores_failed < pulled;
    for (const Directory& directory : server.directories) {
      const bool counts = !directory.pulled_at || (seems_whole && is_recent(*directory.pulled_at));
      if (directory.configured && counts) found.push_back(place(number, directory));
    }
  }
  return found;
}

}  // namespace cairn::survival
