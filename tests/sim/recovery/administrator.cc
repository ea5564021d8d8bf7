#include "tests/sim/recovery/administrator.h"

#include <algorithm>
#include <fmt/core.h>

#include "common/sim/memory_store.h"
#include "master/core/dump_maker.h"

namespace cairn::recovery {

namespace {
constexpr Duration kPatience = 120s;
constexpr Duration kPartsCountWithin = 10s;  // after their disk's return
constexpr size_t kRecoveriesMax = 2;
}  // namespace

void Administrator::make_dump() {
  scene_.record.tell("cairn metadata dump");
  DumpMaker maker(scene_.machine().records(), "cairn-sim", scene_.wall_ns());
  for (dump_.clear(); !maker.ended();)
    dump_ += maker.next().value();
}

void Administrator::restart_master() {
  scene_.record.tell("the master restarts");
  scene_.record.result().count_fault("the master restarts");
  scene_.cluster.master().crash(scene_.random->chance(1, 2) ? Crash::kPower : Crash::kProcess);
  scene_.start_master();
}

std::optional<size_t> Administrator::server_named_in(const std::string& text) const {
  for (size_t server = 0; server < scene_.cluster.servers(); ++server) {
    if (text.contains(scene_.cluster.server(server).name() + ":")) return server;
  }
  return std::nullopt;
}

bool Administrator::remove_server(size_t server, bool force) {
  for (const ServerEntry& entry : scene_.machine().servers()) {
    if (server_named_in(entry.server.address) != server) continue;
    const Result<RemoveServerReply> removed =
        scene_.ask_master(RemoveServerRequest{.server = entry.id, .force = force});
    scene_.record.tell(fmt::format("cairn server remove server{}{}: {}", server, force ? " --force" : "",
                                   removed ? "done" : removed.error().message()));
    if (removed) scene_.record.count("removed chunkservers");
    return removed.has_value();
  }
  return false;
}

// ---------------------------------------------------------------- all masters are lost

Result<RescueResult> Administrator::restore(bool is_rescue) {
  scene_.cluster.wipe_master(0);
  SimNode& node = scene_.cluster.master();
  RescueOptions options{
      .folder = "/master", .address = to_string(scene_.cluster.addresses().front()), .open_kv = open_memory_store};
  if (is_rescue) {
    for (const size_t server : absences_.running())
      options.servers.push_back(scene_.cluster.chunk_server(server)->address());
  } else {
    options.dump = "/dump";
    CHECK(write_file(node.disk(), options.dump, dump_));
  }
  node.start([](World&) { return std::make_shared<int>(); });
  scene_.simulator().run_for(100ms);
  Result<RescueResult> result = scene_.run(node, rescue(node, options));
  node.crash(Crash::kPower);
  scene_.record.tell(fmt::format(
      "cairn {}: {}", is_rescue ? "rescue" : "metadata import",
      result ? fmt::format("{} ms old", (scene_.wall_ns() - result->imported.dump.header.wall_ns) / 1'000'000)
             : result.error().message()));
  scene_.look();
  return result;
}

void Administrator::recover(bool prefers_rescue) {
  RunRecord& record = scene_.record;
  record.tell("the master is lost");
  record.result().count_fault("the master is lost");
  scene_.cluster.wipe_master(0);
  if (scene_.goals.node().running()) scene_.goals.node().crash(Crash::kProcess);
  RestoredMetadata restored{.is_rescue = prefers_rescue, .lost_ns = scene_.wall_ns()};
  scene_.pass(100ms);
  scene_.judge.lose_masters();
  absences_.set_stage("during a recovery");
  if (scene_.judge.has_only_older_copy() && scene_.gaps.avoids(Gap::kNewerDataGivenUp)) absences_.return_all();

  Result<RescueResult> result = restore(restored.is_rescue);
  if (result && !result->left_out.empty() && scene_.random->chance(1, 4)) {
    for (const std::string& address : result->left_out) {
      const size_t server = server_named_in(address).value();
      if (std::ranges::count(absences_.away(), server) > 0) absences_.return_server(server);
    }
    result = restore(true);
  }
  if (restored.is_rescue && result.failed_with(ErrorCode::kNotFound)) {
    restored.is_rescue = false;
    result = restore(false);
  }
  if (!result) return record.fail("restoring the metadata: " + result.error().message());
  record.count(!restored.is_rescue     ? "imports"
               : result->logs.logs > 0 ? "rescues with backups of the log"
                                       : "rescues from a dump alone");
  if (++recoveries_ > 1) record.count("second recoveries");
  restored.as_of_ns = result->imported.dump.header.wall_ns;
  restored.findable = scene_.judge.findable();

  const int64_t started_ns = scene_.wall_ns();
  scene_.start_master();
  if (record.ok()) restored.reported = wait_for_chunkservers();
  if (!record.ok()) return;
  absences_.set_stage("before the acceptance");
  users_.close_all();
  if (scene_.random->chance(1, 4)) users_.kill_mount(scene_.random->below(Users::kMounts));
  scene_.judge.restore(restored, users_.list_files(), started_ns);
  scene_.judge.check_rescued(users_.read_all());
  scene_.look();
}

DiskSet Administrator::wait_for_chunkservers() {
  Random& random = *scene_.random;
  for (const size_t server : absences_.away()) {
    if (random.chance(1, 5)) absences_.return_server(server);
  }
  const DiskSet reported = scene_.disks.present();
  const TimePoint end = scene_.simulator().now() + kPatience;
  while (scene_.record.ok()) {
    if (scene_.simulator().now() > end) scene_.record.fail("the recovery does not finish");
    scene_.pass(1s + some_time(random, 4s));
    if (random.chance(1, 20)) restart_master();
    const Result<RestoreStatusReply> status = scene_.ask_master(RestoreStatusRequest{});
    if (!status) continue;
    if (status->finished) break;
    std::vector<size_t> missing;
    for (const std::string& address : status->waiting_for)
      missing.push_back(server_named_in(address).value());
    // Chunkservers are removed when all others are up.
    if (std::ranges::any_of(missing, [this](size_t server) { return scene_.cluster.server(server).running(); }))
      continue;
    for (const size_t server : missing) {
      if (!remove_server(server, true) || absences_.is_lost(server) || random.chance(5, 6)) continue;
      scene_.simulator().run_for(some_time(random, 500ms));
      absences_.return_server(server);
    }
  }
  return reported;
}

// ---------------------------------------------------------------- finishing the recovery

void Administrator::wait_until_registered() {
  const auto have_registered = [this] { return scene_.cluster.registered_servers() == absences_.running().size(); };
  if (!scene_.simulator().run_until(have_registered, kPatience)) scene_.record.fail("a chunkserver does not register");
  scene_.pass(1s);
}

void Administrator::accept() {
  if (scene_.record.ok() && scene_.judge.lacks_parts(scene_.machine()) && scene_.gaps.avoids(Gap::kLateParts)) {
    absences_.return_all();
    scene_.pass(kPartsCountWithin);
  }
  const TimePoint end = scene_.simulator().now() + 4 * kPatience;
  while (scene_.record.ok()) {
    users_.delete_returned_snapshots();
    wait_until_registered();
    const Result<EmptyReply> accepted = scene_.ask_master(AcceptRestoreRequest{});
    const std::string answer = accepted ? "done" : accepted.error().message();
    scene_.record.tell("cairn metadata accept: " + answer);
    if (accepted) break;
    if (scene_.simulator().now() > end) scene_.record.fail("the recovery cannot be accepted: " + answer);
    const std::optional<size_t> newer = server_named_in(answer);
    if (!newer) continue;
    scene_.record.count("acceptances that are refused because of newer data");
    if (recoveries_ < kRecoveriesMax && scene_.random->chance(2, 3)) {
      recover(true);
    } else if (scene_.cluster.server(*newer).running()) {
      absences_.stop_server(*newer);
    }
  }
  if (scene_.record.ok()) scene_.judge.accept(scene_.machine());
  absences_.set_stage("after the acceptance");
}

}  // namespace cairn::recovery
