#include "tests/sim/survival/history.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

#include "tests/sim/survival/trouble.h"

namespace cairn::survival {

namespace {
using namespace std::chrono_literals;
constexpr size_t kServersMin = 3;
constexpr Duration kElectionMax = 60s;

// Whether the only running copy of the file's open chunk is on a restarted machine. Writers then wait for another copy,
// with or without a further stop.
bool is_left_to_restarted(Scene& scene, InodeId file) {
  const ChunkRecord chunk = scene.machine().layout(file, 0, 1, ReadMode::kMayBlock).value().at(0).chunk;
  size_t running = 0, restarted = 0;
  Numbers serving;
  for (const Place& place : scene.servers.readable())
    serving.insert(place.server);
  for (const size_t server : serving) {
    const ReplicaRecord* replica = chunk.replica_on(scene.id_of(server));
    if (replica == nullptr || replica->state != ReplicaState::kCurrent) continue;
    ++running;
    restarted += replica_verified(chunk, *replica, scene.machine().server(replica->server).value()) ? 0 : 1;
  }
  return running == 1 && restarted == 1 && chunk.redundancy().copies() > 1;
}
}  // namespace

// ---- time

void History::step() {
  using Step = void (History::*)();
  static constexpr std::array<std::pair<Step, uint64_t>, 15> kSteps = {{
      {&History::try_claimed_loss, 5},
      {&History::try_stop, 3},
      {&History::stop_server, 1},
      {&History::crash_servers, 2},
      {&History::pull_disk, 2},
      {&History::lose_server, 1},
      {&History::have_trouble, 2},
      {&History::elect, 2},
      {&History::add_disk, 1},
      {&History::add_server, 1},
      {&History::drain_server, 1},
      {&History::move_servers, 1},
      {&History::change_goal, 2},
      {&History::take_snapshot, 1},
      {&History::write_file, 3},
  }};
  for (;;) {
    const auto [step, weight] = scene_.any_of(kSteps);
    if (!scene_.random->chance(weight, 5)) continue;
    if (!wait_for_leader()) return;
    (this->*step)();
    return pass(scene_.some(scene_.any_of(std::array<Duration, 4>{20ms, 1s, 5s, 10s})));
  }
}

bool History::wait_for_leader() {
  if (scene_.simulator().run_until([this] { return scene_.cluster.leading_master().has_value(); }, kElectionMax))
    return true;
  scene_.fail("no master leads");
  return false;
}

void History::pass(Duration time) {
  Simulator& simulator = scene_.simulator();
  for (const TimePoint end = simulator.now() + time; scene_.ok() && simulator.now() < end;) {
    const TimePoint due = later_.empty() ? end : std::min(end, later_.begin()->first);
    const uint64_t changes = scene_.servers.changes();
    const Duration wait = std::clamp(due - simulator.now(), Duration(1), 1ms + scene_.some(3s));
    if (simulator.run_until([&] { return scene_.servers.changes() != changes; }, wait))
      simulator.run_for(scene_.some(scene_.random->chance(1, 2) ? 20ms : 300ms));
    if (!later_.empty() && later_.begin()->first <= simulator.now()) {
      run_next_action();
      simulator.run_for(scene_.some(200ms));
    }
    claims_.check_status(scene_.random->chance(1, 6) ? draw_servers(2) : Numbers());
  }
}

void History::later(std::string what, std::function<void()> action) {
  const Duration delay = scene_.some(scene_.any_of(std::array<Duration, 3>{3s, 8s, 25s}));
  later_.emplace(scene_.simulator().now() + delay, std::pair(std::move(what), std::move(action)));
}

void History::run_next_action() {
  const auto [what, action] = std::move(later_.extract(later_.begin()).mapped());
  scene_.tell(what);
  action();
}

void History::start_later(const Numbers& servers) {
  for (size_t server : servers)
    later(fmt::format("server{} returns", server), [this, server] { scene_.servers.start(server); });
}

void History::put_back_later(size_t disk) {
  later(fmt::format("disk{} returns", disk), [this, disk] { scene_.servers.put_back_disk(disk); });
}

void History::end_faults() {
  while (!later_.empty())
    run_next_action();
  for (size_t disk : scene_.servers.pulled_disks())
    scene_.servers.put_back_disk(disk);
  for (size_t server : scene_.servers.all())
    scene_.servers.start(server);
  for (int seconds = 0; scene_.ok() && scene_.servers.all() != scene_.servers.running(); ++seconds) {
    if (seconds == 60) return scene_.fail("a lost chunkserver cannot be removed");
    pass(1s);
    for (size_t server : scene_.servers.all()) {
      if (!scene_.servers.running().contains(server)) remove(server);
    }
  }
}

// ---- trials

Numbers History::hit_by(const Loss& loss) const {
  Numbers servers;
  for (const Place& place : scene_.servers.places(scene_.servers.all())) {
    if (loss.hits(place)) servers.insert(place.server);
  }
  return servers;
}

Numbers History::draw_servers(size_t most) {
  const Numbers running = scene_.servers.running();
  Numbers servers;
  for (size_t left = 1 + scene_.random->below(most); left > 0 && !running.empty(); --left)
    servers.insert(scene_.any_of(running));
  return servers;
}

void History::expect_readable(const std::set<InodeId>& files, const std::string& after) {
  const Result<void> read = scene_.files.read(files);
  if (!read) scene_.fail(after + ": " + read.error().message());
  scene_.result.counts["files read in trials"] += files.size();
}

void History::expect_writable(const std::set<InodeId>& inodes, const std::string& after) {
  const auto expect = [&](const Result<std::string>& outcome) {
    if (!scene_.tell(outcome)) scene_.fail(after + ": " + outcome.error().message());
    scene_.count("files written in trials");
  };
  for (const UserFile& file : std::vector(scene_.files.all())) {
    if (scene_.ok() && inodes.contains(file.inode)) expect(scene_.files.write(file.inode));
  }
  std::vector<InodeId> directories = scene_.files.directories();
  std::erase_if(directories, [&](InodeId one) { return !inodes.contains(one); });
  if (!scene_.settings.has_operator && !directories.empty()) directories = {scene_.any_of(directories)};
  for (const InodeId directory : directories) {
    if (scene_.ok()) expect(scene_.files.create(directory));
  }
}

void History::try_claimed_loss() {
  const std::optional<Loss> loss = claims_.draw_claimed_loss();
  if (!loss) return;
  scene_.result.count_fault("a loss that the status allows");
  const std::set<InodeId> files = scene_.files_that_survive(*loss);
  Numbers servers = hit_by(*loss);
  std::set<size_t> disks;
  for (const Place& place : scene_.servers.places(servers)) {
    if (loss->unit.kind == Unit::kDisk && loss->hits(place)) disks.insert(place.disk);
  }
  const Numbers running = scene_.servers.running();
  for (size_t disk : disks)
    pull(disk);
  // Also after the loss of a disk, because a process could still answer from its memory.
  scene_.servers.crash(servers);
  std::erase_if(servers, [&](size_t server) { return !running.contains(server); });
  for (size_t server : disks.empty() ? Numbers() : servers)
    scene_.servers.start(server);
  expect_readable(files, "after the loss of " + loss->text());
  for (size_t disk : disks)
    put_back_later(disk);
  start_later(servers);
}

// Half of the questions follow another stop at once, as in a rolling reboot.
void History::try_stop() {
  if (scene_.random->chance(1, 2)) stop_server();
  const Numbers stopping = draw_servers(scene_.random->chance(2, 3) ? 1 : 3);
  if (!stopping.empty() && stop_if_allowed(stopping)) start_later(stopping);
}

// A maintenance is a part of the stop that it announces.
bool History::stop_if_allowed(const Numbers& stopping) {
  if (!claims_.allows_stop(stopping)) return false;
  scene_.result.count_fault("a stop that the masters allow");
  const std::set<InodeId> files = scene_.files_that_survive(loss_of(stopping));
  std::set<InodeId> writable =
      scene_.writable_with(scene_.takers(kSpaceForWriters, stopping).size(), loss_of(stopping));
  for (const UserFile& file : scene_.files.all()) {
    if (writable.contains(file.inode) && is_left_to_restarted(scene_, file.inode)) writable.erase(file.inode);
  }
  scene_.servers.stop(stopping);
  const std::string after = "after the allowed stop of " + loss_of(stopping).text();
  expect_readable(files, after);
  expect_writable(writable, after);
  return true;
}

// ---- faults

void History::note_fault(const std::string& kind, const std::string& victim) {
  scene_.result.count_fault(kind);
  scene_.tell(fmt::format("fault: {}{}{}", kind, victim.empty() ? "" : ": ", victim));
}

void History::stop_server() {
  const Numbers servers = draw_servers(1);
  if (servers.empty()) return;
  note_fault("a chunkserver stops", loss_of(servers).text());
  scene_.servers.stop(servers);
  start_later(servers);
}

void History::crash_servers() {
  const Numbers servers = draw_servers(2);
  if (servers.empty()) return;
  note_fault("chunkservers crash", loss_of(servers).text());
  scene_.servers.crash(servers);
  start_later(servers);
}

bool History::may_be_lost_forever(const Loss& loss) {
  return std::ranges::all_of(scene_.chunks(), [&](const PlacedChunk& chunk) { return chunk.survives(loss); });
}

Numbers History::pull(size_t disk) {
  scene_.layout.retire_disk(disk);
  return scene_.servers.pull_disk(disk);
}

void History::pull_disk() {
  const std::vector<Place> places = scene_.servers.readable();
  if (places.empty()) return;
  const Place place = scene_.any_of(places);
  const Unit unit{Unit::kDisk};
  const bool forever = scene_.random->chance(1, 2) && may_be_lost_forever({unit, {unit.around(place)}});
  note_fault(forever ? "a disk is lost forever" : "a disk is pulled",
             fmt::format("disk{} of server{}", place.disk, place.server));
  const Numbers users = pull(place.disk);
  if (!forever) return put_back_later(place.disk);
  later(fmt::format("disk{} is given up", place.disk), [this, users, disk = place.disk] {
    for (size_t server : users)
      scene_.servers.drop_directories(server, disk);
  });
}

void History::lose_server() {
  const Numbers servers = draw_servers(1);
  if (servers.empty() || scene_.servers.running().size() <= kServersMin) return;
  if (!may_be_lost_forever(loss_of(servers))) return;
  note_fault("a chunkserver is lost forever", loss_of(servers).text());
  const size_t server = *servers.begin();
  scene_.servers.destroy(server);
  later(fmt::format("server{} may be removed", server), [this, server] { remove(server); });
}

void History::have_trouble() {
  go_through_trouble(scene_, claims_, [this] {
    if (scene_.random->chance(1, 2)) return write_file();
    const Result<void> read = scene_.files.read(scene_.files_that_survive(loss_of({})));
    // Reads may fail, but no data is damaged.
    if (read.failed_with(ErrorCode::kCorrupt)) scene_.fail("during the trouble: " + read.error().message());
  });
}

void History::elect() {
  SimCluster& cluster = scene_.cluster;
  const size_t leader = cluster.leading_master().value();
  const uint64_t term = cluster.master_server(leader)->log().term();
  if (cluster.masters() > 1 && scene_.random->chance(1, 2)) {
    note_fault("leadership is transferred");
    cluster.administrator().spawn(cluster.transfer_leadership(MasterId{}));
  } else {
    note_fault("the leader crashes");
    cluster.master(leader).crash(scene_.random->chance(1, 2) ? Crash::kPower : Crash::kProcess);
    // The new leader has never heard of these faults.
    if (scene_.random->chance(1, 3)) crash_servers();
    scene_.simulator().run_for(scene_.some(1s));
    cluster.start_master(leader);
  }
  const auto is_elected = [&] {
    const std::optional<size_t> now = cluster.leading_master();
    return now && cluster.master_server(*now)->log().term() > term;
  };
  scene_.simulator().run_until(is_elected, 10s);
  for (const Duration pause : {1ms, 10ms, 100ms, 500ms}) {
    scene_.simulator().run_for(scene_.some(pause));
    claims_.check_status();
  }
}

// ---- administration

void History::remove(size_t server) {
  if (!scene_.cluster.leading_master()) return;
  const ServerId id = scene_.id_of(server);
  const bool removed = !id || scene_.administrator.ask(RemoveServerRequest{.server = id});
  scene_.tell(fmt::format("server{} is {}", server, removed ? "removed" : "not removed"));
  if (removed) scene_.servers.set_removed(server);
}

void History::add_disk() {
  for (size_t server : draw_servers(3)) {
    const std::vector<Place> places = scene_.servers.places({server});
    const size_t disk = scene_.layout.draw_disk(places.front().machine);
    if (places.size() >= kDirectoriesMax) continue;
    scene_.tell(fmt::format("server{} gets disk{}", server, disk));
    scene_.servers.add_directory(server, disk);
  }
}

void History::add_server() {
  if (scene_.layout.servers().size() >= kServersMax) return;
  const ServerPlan& plan = scene_.layout.add_server();
  const size_t server = scene_.servers.add(plan);
  scene_.tell(fmt::format("server{} is added on machine{} in '{}'", server, plan.machine, plan.domain));
}

void History::drain_server() {
  const size_t server = scene_.any_of(scene_.servers.all());
  const auto is_taker = [this](size_t one) { return !scene_.servers.is_draining(one); };
  const bool drains = is_taker(server);
  if (drains && std::ranges::count_if(scene_.servers.running(), is_taker) <= std::ptrdiff_t{kServersMin}) return;
  const CareForServerRequest request{.server = scene_.id_of(server),
                                     .care = drains ? ServerCare::kDrain : ServerCare::kUndrain};
  if (!scene_.administrator.ask(request)) return;
  scene_.tell(fmt::format("server{} is {}", server, drains ? "drained" : "no longer drained"));
  scene_.servers.set_draining(server, drains);
}

// A machine moves with all its chunkservers.
void History::move_servers() {
  if (!scene_.layout.has_domains()) return;
  const Unit unit{scene_.layout.is_one_machine() ? Unit::kServer : Unit::kMachine};
  const Place place = scene_.any_of(scene_.servers.places(scene_.servers.all()));
  const std::string domain = scene_.layout.draw_domain();
  for (size_t server : hit_by({unit, {unit.around(place)}})) {
    scene_.tell(fmt::format("server{} restarts in '{}'", server, domain));
    scene_.layout.set_domain(server, domain);
    scene_.servers.set_domain(server, domain);
  }
}

void History::change_goal() {
  scene_.tell(scene_.files.change_goal());
}

void History::take_snapshot() {
  if (2 * scene_.files.all().size() <= kFilesMax) scene_.tell(scene_.files.take_snapshot());
}

// A write that cannot succeed would only wait for its timeout.
void History::write_file() {
  const std::set<InodeId> writable = scene_.writable_with(scene_.takers().size());
  std::vector<InodeId> inodes, directories = scene_.files.directories();
  for (const UserFile& file : scene_.files.all()) {
    if (writable.contains(file.inode)) inodes.push_back(file.inode);
  }
  std::erase_if(directories, [&](InodeId one) { return !writable.contains(one); });
  if (directories.empty()) return;
  const bool creates = inodes.empty() || (scene_.files.all().size() < kFilesMax && scene_.random->chance(1, 2));
  scene_.tell(creates ? scene_.files.create(scene_.any_of(directories)) : scene_.files.write(scene_.any_of(inodes)));
}

}  // namespace cairn::survival
