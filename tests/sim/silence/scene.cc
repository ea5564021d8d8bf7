#include "tests/sim/silence/scene.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fmt/core.h>
#include <optional>
#include <utility>

#include "fs/fuse/caches/kernel_inode.h"
#include "tests/sim/footprint_check.h"
#include "tests/sim/sleep_on.h"

namespace cairn::silence {

namespace {
using namespace std::chrono_literals;
constexpr Duration kCallTime = 3s;       // of a call that waits for no fault; a kernel may apply each reply late
constexpr Duration kLapseTime = 2s;      // the leader looks for silent sessions every second
constexpr Duration kReconnectTime = 6s;  // after a silence or an election
// A little less than the mount's shortest timeouts for masters and for chunkservers.
constexpr Duration kMastersPatience = 55s, kServersPatience = 2500ms;
constexpr const char* kSilenceNames[] = {"loses its cable", "is stopped", "is cut off from the masters",
                                         "cannot send to the masters", "cannot hear the masters"};

Task<void> set_when_done(Task<void> task, std::shared_ptr<bool> is_done) {
  co_await std::move(task);
  *is_done = true;
}
}  // namespace

Scene::Scene(uint64_t seed, const WorkloadOptions& options_in)
    : options(options_in),
      random(make_seeded_random(seed)),
      grace(random->chance(1, 8) ? Duration(30s) : MasterSettings().session_grace),
      cluster(seed, cluster_options(seed)) {
  mounts.resize(cluster.mounts());
  for (size_t i = 0; i < mounts.size(); ++i) {
    watchdogs.emplace_back(cluster, i, [this, i]() -> std::optional<Duration> {
      if (!mounts[i].process || !std::exchange(mounts[i].dies, false)) return std::nullopt;
      mounts[i].process = nullptr;
      ++result.restarts;
      count("fault: a mount's process is replaced");
      tell(fmt::format("the process of mount{} dies", i));
      return some(300ms);
    });
  }
}

SimClusterOptions Scene::cluster_options(uint64_t seed) {
  SimClusterOptions all{.mounts = 3 + random->below(2), .drift_ppm_max = kDriftPpmMax, .kernels = true};
  all.master.footprints = footprints_of(seed, options);
  const size_t masters = random->chance(1, 3) ? 3 : 1;
  all.masters = options.masters != 0 ? options.masters : masters;
  all.master.session_time = kSessionTime;
  all.master.session_grace = grace;
  all.simulator.latency_max = 100us + some(4ms);
  if (options.events) all.simulator.trace = options.story;
  all.client.saves_files_as = Ownership();
  all.client.names_local = random->chance(3, 4);
  if (random->chance(1, 4)) all.client.disk_cache = {.folder = "/cache", .bytes = kDiskCacheBytesMin};
  all.before_mount = [this](size_t i, ClientOptions& client) { watchdogs[i].prepare(client); };
  all.on_mount = [this](size_t i, World& world, FileSystem& fs) {
    auto process = std::make_unique<KernelMount>(world, fs, kernel(i), &watchdogs[i]);
    mounts[i].process = process.get();
    return process;
  };
  return all;
}

void Scene::start() {
  for (size_t i = 0; i < mounts.size(); ++i) {
    SimKernelSettings settings{.recent = random->chance(1, 2)};
    settings.expire_only = settings.checks_setattr = settings.direct_mmap = settings.recent;
    settings.late_one_in = 5 + random->below(100);
    settings.on_failed_write_back = [this, i] { ++mounts[i].failed_write_backs; };
    if (options.story)
      settings.trace = [this, i](const std::string& line) { tell(fmt::format("  kernel{}: {}", i, line)); };
    cluster.kernel_node(i).start([settings](World& world) { return std::make_shared<SimKernel>(world, settings); });
  }
  if (!cluster.start()) return fail("the cluster did not start");
  for (size_t i = 0; i < mounts.size(); ++i) {
    if (!run_until([&] { return kernel(i).connected(); }, 30s)) fail("a kernel did not connect");
  }
}

void Scene::fail(const std::string& why) {
  if (!ok()) return;
  result.failure = why;
  tell("FAILED: " + why);
}

void Scene::tell(const std::string& line) {
  if (options.story) options.story(fmt::format("{:.4f} {}", now().time_since_epoch() / 1.0s, line));
}

// ---------------------------------------------------------------- running

void Scene::run_for(Duration time) {
  run_until([] { return false; }, time);
}

bool Scene::run_until(const std::function<bool()>& condition, Duration limit) {
  for (const TimePoint end = now() + limit; ok() && !condition() && now() < end; watch())
    cluster.simulator().run_until(condition, std::min<Duration>(end - now(), 250ms));
  return ok() && condition();
}

void Scene::complete(SimNode& node, Task<void> task) {
  if (!ok()) return;
  const auto is_done = std::make_shared<bool>(false);  // shared with the task, which may outlive this call
  node.spawn(set_when_done(std::move(task), is_done));
  if (!run_until([&] { return *is_done; }, 60s)) fail("a task on " + node.name() + " did not end");
}

void Scene::wait_idle() {
  const auto is_idle = [this] {
    return std::ranges::all_of(calls_, [this](const Call& call) { return mounts[call.mount].is_silent; });
  };
  if (!run_until(is_idle, 60s)) fail("the programs did not come to rest");
}

void Scene::watch() {
  if (!cluster.fatal().empty()) fail(cluster.fatal());
  for (size_t i = 0; i < mounts.size(); ++i) {
    const KernelMount* process = mounts[i].process;
    if (process && process->gave_up()) fail(fmt::format("a notification is stuck on mount{}", i));
    if (process && !process->failure().empty()) fail(process->failure());
    if (!kernel(i).hangs().empty()) fail(kernel(i).hangs());
    watch_session(i);
  }
  for (const Call& call : calls_) {
    if (mounts[call.mount].is_silent || now() < std::max(call.begin, calm_at_) + kCallTime) continue;
    fail(fmt::format("mount{}: {} has not ended after {} s; requests without an answer:{}", call.mount, call.what,
                     (now() - call.begin) / 1s, kernel(call.mount).waiting()));
  }
}

void Scene::watch_session(size_t index) {
  Mount& mount = mounts[index];
  const FileSystem* fs = mount.process ? cluster.file_system(index) : nullptr;
  if (fs && fs->session() != mount.session) {
    mount.has_lapsed = false;
    if (std::exchange(mount.session, fs->session())) {
      ++mount.losses;
      count("sessions ended");
      if (!mount.may_lose) fail(fmt::format("mount{} has lost its session without a need", index));
    }
  }
  const std::optional<size_t> leader = cluster.leading_master();
  if (!leader) return;
  const Result<SessionRecord> record = cluster.master_server(*leader)->machine().session(mount.session);
  if (!record) return;
  if (std::exchange(mount.has_lapsed, record->lapsed) != record->lapsed)
    count(record->lapsed ? "sessions lapsed" : "sessions resumed");
  if (mount.is_silent && now() > std::max(mount.silent_since + grace + kSessionTime, calm_at_) + kSessionTime)
    fail(fmt::format("mount{} has kept its session beyond the grace time", index));
}

// ---------------------------------------------------------------- faults

// Calls may wait for `time`, and then until a session has lapsed.
void Scene::disturb(Duration time) {
  calm_at_ = std::max(calm_at_, now() + time + kSessionTime + kLapseTime);
}

void Scene::elect() {
  if (!run_until([this] { return cluster.leading_master().has_value(); }, 30s)) return fail("no master leads");
  const size_t leader = *cluster.leading_master();
  const Duration down = some(2s);
  result.count_fault("an election");
  had_election = true;
  disturb(down + kReconnectTime);
  if (cluster.masters() > 1 && random->chance(1, 2)) {
    tell("fault: the leadership is transferred");
    return cluster.administrator().spawn(cluster.transfer_leadership(MasterId()));
  }
  tell("fault: the leader dies");
  cluster.master(leader).crash(Crash::kProcess);
  run_for(down);
  cluster.start_master(leader);
}

void Scene::begin_silence(size_t index, Silence kind) {
  Mount& mount = mounts[index];
  SimNode& node = cluster.mount_node(index);
  Simulator& simulator = cluster.simulator();
  if (!run_until([&] { return node.running(); }, 1s)) return fail("a mount's process was not replaced");
  tell(fmt::format("fault: mount{} {}", index, kSilenceNames[std::to_underlying(kind)]));
  result.count_fault(fmt::format("a mount {}", kSilenceNames[std::to_underlying(kind)]));
  disturb(0s);
  const Duration patience = kind == Silence::kCable || kind == Silence::kStop ? kServersPatience : kMastersPatience;
  const bool continues = mount.has_time_since == kNever;
  mount.patience = continues ? std::min(mount.patience, patience) : patience;
  mount.is_silent = true;
  mount.silent_since = now();
  mount.returned_at = mount.has_time_since = kNever;
  if (kind == Silence::kStop) return node.pause();
  for (size_t i = 0; i < cluster.masters(); ++i) {
    if (kind != Silence::kDeaf) simulator.block_one_way(node, cluster.master(i));
    if (kind != Silence::kUnheard) simulator.block_one_way(cluster.master(i), node);
  }
  for (size_t i = 0; i < cluster.servers() && kind == Silence::kCable; ++i)
    simulator.block(node, cluster.server(i));
}

void Scene::end_silence(size_t index) {
  SimNode& node = cluster.mount_node(index);
  tell(fmt::format("mount{} returns", index));
  disturb(kReconnectTime);
  mounts[index].is_silent = false;
  mounts[index].returned_at = now();
  if (node.paused()) node.resume();
  for (size_t i = 0; i < cluster.masters(); ++i)
    cluster.simulator().unblock(node, cluster.master(i));
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.simulator().unblock(node, cluster.server(i));
}

// ---------------------------------------------------------------- programs

// Calls come in bursts, which are rare in long silences.
Task<void> Scene::pause(size_t mount) {
  SimNode& node = cluster.kernel_node(mount);
  const Duration between_bursts = now() > calm_at_ && mounts.back().is_silent ? 20s : 3s;
  co_await sleep_on(node, some(random->chance(2, 3) ? Duration(5ms) : between_bursts));
  while (rests)
    co_await sleep_on(node, some(300ms));
}

Scene::CallRef Scene::begin(size_t mount, std::string what) {
  return calls_.insert(calls_.end(), {.mount = mount, .what = std::move(what), .begin = now()});
}

bool Scene::end(CallRef call, int error, std::initializer_list<int> expected) {
  watch_session(call->mount);  // a lost session explains more than its errors
  Mount& mount = mounts[call->mount];
  const Duration took = now() - call->begin;
  const std::string line =
      fmt::format("mount{}: {} after {} ms: {}", call->mount, call->what, took / 1ms, std::strerror(error));
  tell(line);
  if (error == EIO && call->begin < mount.returned_at && took >= mount.patience) mount.timed_out_at = now();
  // After a lookup has timed out, its directory reports that error for a moment.
  const bool timed_out = error == EIO && now() <= mount.timed_out_at + KernelInode::kTakenWithin;
  if (error != 0 && !timed_out && std::ranges::find(expected, error) == expected.end()) fail(line);
  result.count_call(call->what);
  result.errors += error == EIO;
  result.longest = std::max(result.longest, took);
  calls_.erase(call);
  return error == 0;
}

int Scene::loss_error(size_t mount) const {
  return mounts[mount].may_lose || mounts[mount].losses > 0 ? EIO : 0;
}

// Until the session time has passed, the mount may only have used up the time from before its silence.
void Scene::has_time(size_t index, TimePoint since) {
  Mount& mount = mounts[index];
  if (since < std::max(mount.returned_at, mount.silent_since + kSessionTime)) return;
  mount.has_time_since = std::min(mount.has_time_since, now());
}

}  // namespace cairn::silence
