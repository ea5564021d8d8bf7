#include "tests/sim/mirror/site_faults.h"

#include <algorithm>
#include <array>
#include <utility>

namespace cairn::mirror {

namespace {
constexpr Duration kLongerThanASession = 13s;
constexpr Duration kRecoveryOfSite = 3s;
constexpr uint64_t kFreeOnFullDisk = 128 * kMiB;  // below a store's reserve
}  // namespace

Duration SiteFaults::some_time() {
  return std::chrono::milliseconds(1 + random_.below(3000));
}

Crash SiteFaults::some_crash() {
  constexpr std::array<Crash, 3> kKinds = {Crash::kProcess, Crash::kPower, Crash::kPowerKeepsPart};
  return kKinds.at(random_.below(kKinds.size()));
}

SimNode& SiteFaults::some_node() {
  const std::array<SimNode*, 6> nodes{&cluster_.master(cluster_.leading_master().value_or(0)),
                                      &cluster_.server(random_.below(cluster_.servers())),
                                      &cluster_.mount_node(kWritingMount),
                                      &site_.pull_node(),
                                      &site_.serve_node(),
                                      &site_.command_node()};
  return *nodes.at(random_.below(nodes.size()));
}

void SiteFaults::heal_after(Duration time, std::function<void()> heal) {
  calm_at_ = std::max(calm_at_, simulator_.now() + time + kRecoveryOfSite);
  simulator_.after(time, std::move(heal));
}

void SiteFaults::kill_master(size_t master) {
  cluster_.master(master).crash(some_crash());
  heal_after(some_time(), [this, master] { cluster_.start_master(master); });
}

void SiteFaults::kill_server(size_t server) {
  cluster_.server(server).crash(some_crash());
  heal_after(some_time(), [this, server] { cluster_.start_server(server); });
}

// Each new leader waits for the dead session again. So the next fault comes after its end.
void SiteFaults::kill_writer() {
  cluster_.mount_node(kWritingMount).crash(Crash::kProcess);
  heal_after(some_time(), [this] { cluster_.start_mount(kWritingMount); });
  calm_at_ += kLongerThanASession;
}

void SiteFaults::stop(SimNode& node, Duration time) {
  if (!node.running() || node.paused()) return;
  node.pause();
  heal_after(time, [&node] {
    if (node.paused()) node.resume();
  });
}

void SiteFaults::fill_disks() {
  const Duration time = some_time();
  for (size_t server = 0; server < cluster_.servers(); ++server) {
    MemoryDisk& disk = cluster_.server(server).memory_disk();
    const Result<DiskSpace> space = disk.space("/");
    if (!space) continue;
    disk.set_capacity(space->total_bytes - space->free_bytes + kFreeOnFullDisk);
    heal_after(time, [&disk] { disk.set_capacity(SimClusterOptions{}.chunkserver_disk_bytes); });
  }
}

std::string SiteFaults::begin_one() {
  if (simulator_.now() < calm_at_) return {};
  calm_at_ = simulator_.now() + kRecoveryOfSite;
  return random_.chance(1, 2) ? fault_of_cluster() : fault_of_mirror();
}

std::string SiteFaults::fault_of_cluster() {
  SimNode& one = some_node();
  SimNode& other = some_node();
  switch (random_.below(10)) {
    case 0:
      kill_master(cluster_.leading_master().value_or(0));
      return "a master dies";
    case 1:
      kill_server(random_.below(cluster_.servers()));
      return "a chunkserver dies";
    case 2:
      kill_writer();
      return "a mount dies";
    case 3:
      for (SimNode* node : {&site_.pull_node(), &site_.serve_node(), &site_.command_node()})
        SimSite::kill(*node);
      for (size_t master = 0; master < cluster_.masters(); ++master)
        kill_master(master);
      for (size_t server = 0; server < cluster_.servers(); ++server)
        kill_server(server);
      kill_writer();
      return "all machines die";
    case 4:
      if (&one == &other) return {};
      simulator_.block_one_way(one, other);
      heal_after(some_time(), [this, &one, &other] { simulator_.unblock(one, other); });
      return "a partition";
    case 5:
      if (&one != &other) simulator_.reset_connections(one, other);
      return "connections break";
    case 6:
      stop(one, some_time());
      return "a process is stopped";
    case 7:
      fill_disks();
      return "all disks are full";
    case 8:
      one.shift_wall(std::chrono::seconds(static_cast<int64_t>(random_.below(7200)) - 3600));
      return "a clock jumps";
    default:
      if (cluster_.masters() > 1) cluster_.administrator().spawn(cluster_.transfer_leadership({}));
      return "another master leads";
  }
}

std::string SiteFaults::fault_of_mirror() {
  switch (random_.below(6)) {
    case 0:
      SimSite::kill(site_.pull_node());
      return "pull dies";
    case 1:
      SimSite::kill(site_.serve_node());
      return "serve dies";
    case 2:
      SimSite::kill(site_.command_node());
      return "a command dies";
    case 3:
      stop(random_.chance(3, 4) ? site_.pull_node() : site_.command_node(), kLongerThanASession);
      return "a receiver is stopped until its session has ended";
    default:
      site_.wire().is_closed = true;
      return "the link is cut";
  }
}

}  // namespace cairn::mirror
