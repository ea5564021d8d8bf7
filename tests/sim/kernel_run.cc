#include "tests/sim/kernel_run.h"

#include <algorithm>
#include <cerrno>
#include <fmt/format.h>

#include "master/namespace/keys.h"
#include "tests/sim/change_follower.h"
#include "tests/sim/sleep_on.h"
#include "tests/sim/submount_user.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr size_t kWorkersPerKernel = 3;
constexpr size_t kKernelFolders = 2;
constexpr size_t kKernelNames = 4;
constexpr uint64_t kDiesOneInMin = 50;      // of the points before and after messages
constexpr Duration kBoundWithFaults = 75s;  // request_timeout, plus the possible cost of a stall
constexpr Duration kBoundWithoutFaults = 15s;
constexpr Duration kEnd = 600s;
// Short enough that no session ends.
constexpr Duration kShort = 5s;
// Until a mount reaches the masters again: TCP repeats a lost SYN after a second, and the mount pauses between
// attempts.
constexpr Duration kReconnect = 2s;
constexpr Duration kLapsedAfter = 12s;
constexpr Duration kErrorsAreTold = 90s;
constexpr Duration kDurableWithin = 5s;  // until written data is durable without an fsync
constexpr Duration kFreedWithin = 60s;   // files without a name: the session of a dead mount must end first

SimClusterOptions kernel_cluster_options(uint64_t seed, const WorkloadOptions& options) {
  SimClusterOptions cluster;
  cluster.master.footprints = footprints_of(seed, options);
  cluster.server.store.hard_disk = has_hard_disks(seed);
  maybe_compress(seed, cluster.server.store);
  std::unique_ptr<Random> random = make_seeded_random(seed ^ 0x4e12);
  cluster.mounts = 2 + random->below(2);
  cluster.kernels = true;
  cluster.simulator.latency_max = std::chrono::microseconds(100 + random->below(4000));
  cluster.simulator.pool_max = std::chrono::microseconds(50 + random->below(2000));
  if (options.events && options.story) cluster.simulator.trace = options.story;
  cluster.masters = options.masters != 0 ? options.masters : (random->chance(1, 2) ? 1 : 3);
  cluster.drift_ppm_max = kDriftPpmMax;
  cluster.client.names_local = options.names;
  cluster.client.hard = options.hard;
  cluster.client.clone_min_bytes = 1;
  cluster.client.access_times = AccessTimeRule::kRelative;
  if (codes_chunks(seed)) code_quickly(cluster);
  if (options.stalls) cluster.master.session_time = 2s + random->below(4) * 1s;
  return cluster;
}

SimKernelSettings kernel_settings(uint64_t seed) {
  std::unique_ptr<Random> random = make_seeded_random(seed ^ 0x6e1);
  SimKernelSettings settings;
  settings.recent = random->chance(1, 2);
  settings.parallel_dirops = random->chance(3, 4);
  settings.direct_mmap = random->chance(1, 2);
  settings.kills_privileges = random->chance(3, 4);
  settings.readdirplus = random->chance(3, 4);
  settings.checks_setattr = settings.recent || random->chance(1, 2);
  settings.late_one_in = random->chance(1, 3) ? 2 + random->below(4) : 5 + random->below(100);
  settings.evicts_one_in = random->chance(1, 2) ? 0 : 20 + random->below(200);
  settings.expire_only = settings.recent || random->chance(1, 2);
  settings.clears_tail = settings.recent && random->chance(1, 2);
  return settings;
}
}  // namespace

RunResult run_kernel_seed(uint64_t seed, const WorkloadOptions& options) {
  KernelRun run(seed, options);
  return run.run();
}

KernelRun::KernelRun(uint64_t seed, const WorkloadOptions& options)
    : options_(options),
      has_submounts_(seed % 2 == 0),
      inotify_(seed % 4 < 2 ? InotifyMode::kWatched : InotifyMode::kAll),
      random_(make_seeded_random(seed)),
      settings_(kernel_settings(seed)),
      cluster_(seed,
               [&] {
                 SimClusterOptions cluster = kernel_cluster_options(seed, options);
                 if (seed % 3 == 0) cluster.client.disk_cache = {.folder = "/cache", .bytes = kDiskCacheBytesMin};
                 cluster.on_mount = [this](size_t mount, World& world, FileSystem& fs) {
                   SimWatchdog* watchdog = options_.restarts ? &watchdogs_[mount] : nullptr;
                   if (mounted_[mount].life == 0) mounted_[mount].life = ++lives_;
                   auto process = std::make_unique<KernelMount>(world, fs, *kernel(mount), watchdog, false,
                                                                options_.inotify ? inotify_ : InotifyMode::kOff);
                   if (!watchdog || watchdog->process_lives()) mounted_[mount].process = process.get();
                   mounted_[mount].served_at = now();
                   return process;
                 };
                 if (options.restarts)
                   cluster.before_mount = [this](size_t mount, ClientOptions& client) {
                     watchdogs_[mount].prepare(client);
                   };
                 return cluster;
               }()),
      footprints_(cluster_, footprints_of(seed, options).shift) {
  for (size_t folder = 0; folder < kKernelFolders; ++folder) {
    for (size_t name = 0; name < kKernelNames; ++name)
      slots_.push_back({.folder = folder, .name = std::string(1, static_cast<char>('a' + name))});
  }
  mounted_.resize(cluster_.mounts());
  untold_.resize(cluster_.mounts());
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
    for (size_t i = 0; i < kWorkersPerKernel; ++i)
      workers_.push_back({.mount = mount, .left = options_.operations});
    if (options_.restarts) watchdogs_.emplace_back(cluster_, mount, [this, mount] { return fate(mount); });
  }
  if (codes_chunks(seed)) cold_.emplace(cluster_);
  if (options_.restarts) dies_one_in_ = kDiesOneInMin << random_->below(6);
  draw_habits();
}

void KernelRun::fail(const std::string& reason) {
  if (failed()) return;
  failure_ = reason;
  tell("FAILED: " + reason);
}

void KernelRun::tell(const std::string& line) {
  cluster_.simulator().note(line);
  if (!options_.story) return;
  options_.story(fmt::format("{:12.6f} {}", std::chrono::duration<double>(now().time_since_epoch()).count(), line));
}

SimKernel* KernelRun::kernel(size_t mount) {
  SimNode& node = cluster_.kernel_node(mount);
  return node.running() ? node.program<SimKernel>() : nullptr;
}

Duration KernelRun::some(Duration most) {
  return Duration(static_cast<int64_t>(1 + random_->below(static_cast<uint64_t>(most.count()))));
}

// ---- running

void KernelRun::start_workers(size_t mount) {
  if (options_.inotify && !std::exchange(mounted_[mount].watches, true)) watch_folders(mount);
  if (has_submounts_ && !std::exchange(mounted_[mount].uses_submount, true)) {
    SimNode& node = cluster_.kernel_node(mount);
    node.spawn(use_submount(&node, make_seeded_random(random_->next_u64()), [this] { return work_left(); }));
  }
  for (size_t i = 0; i < workers_.size(); ++i) {
    Worker& worker = workers_[i];
    if (worker.mount != mount || worker.running || worker.left == 0) continue;
    worker.running = true;
    cluster_.kernel_node(mount).spawn(work(i));
  }
}

bool KernelRun::work_left() const {
  if (!witness_.expired()) return true;
  return std::ranges::any_of(workers_, [](const Worker& worker) { return worker.left > 0 || worker.running; });
}

// Only a mount that was silent for long may lose its session. A short silence suffices if it prolongs a truncation that
// holds back dirty pages, because no recall is answered meanwhile.
void KernelRun::watch_session(size_t mount) {
  Mounted& mounted = mounted_[mount];
  const FileSystem* fs = cluster_.file_system(mount);
  if (!mounted.process || !fs) return;
  const Duration held = kernel(mount)->held_back_for();
  const bool is_prolonged = held > kShort + kReconnect && now() - held < mounted.silent_until;
  if (!mounted.ill && is_prolonged && gaps_.excuse(Gap::kSessionLostInTruncation)) ill_until(mount, 0s);
  const SessionId before = std::exchange(mounted.session, fs->session());
  if (before && before != mounted.session) mounted.has_lost = true;
  if (before && before != mounted.session && !mounted.ill)
    fail(fmt::format("mount{} has lost its session, although it was healthy", mount));
}

void KernelRun::watch_footprints() {
  if (const std::string failure = footprints_.check(); !failure.empty()) fail(failure);
}

void KernelRun::watch_progress() {
  const bool is_calm = now() > std::max(calm_at_, connections_cut_at_) + kReconnect;
  if (const std::string failure = progress_.check(is_calm); !failure.empty()) fail(failure);
}

void KernelRun::watch() {
  for (size_t mount = 0; mount < mounted_.size(); ++mount) {
    const Mounted& mounted = mounted_[mount];
    watch_session(mount);
    if (mounted.process && mounted.process->gave_up()) fail("a notification is stuck on mount" + std::to_string(mount));
    if (mounted.process && !mounted.process->failure().empty()) fail(mounted.process->failure());
    if (kernel(mount) && !kernel(mount)->hangs().empty()) fail(kernel(mount)->hangs());
    if (kernel(mount) && !kernel(mount)->unmounted().empty())
      fail(fmt::format("mount{} has unmounted {}", mount, kernel(mount)->unmounted().front()));
    if (mounted.ill) data_may_be_lost(mount, {});  // data that it writes in the meantime
    if (mounted.ill) names_may_be_lost(mount);
    if (mounted.stopped && !cluster_.mount_node(mount).paused() && kernel(mount) &&
        kernel(mount)->answers() > mounted.answers) {
      tell("mount" + std::to_string(mount) + " has answered");
      mounted_[mount].stopped = false;
    }
  }
  Duration bound = options_.faults == 0 ? kBoundWithoutFaults : kBoundWithFaults + long_silence_;
  if (options_.bound > Duration::zero()) bound = options_.bound;
  watch_locks();
  watch_outage();
  for (const auto& [number, call] : calls_) {
    if (now() - call->begin <= bound || call->signal || has_met_outage(*call)) continue;
    fail(fmt::format("call {} ({}) has not ended after {} s; requests without an answer:{}", number, call->what,
                     bound / 1s, kernel(call->mount)->waiting()));
  }
}

bool KernelRun::run_for(Duration duration) {
  Simulator& simulator = cluster_.simulator();
  TimePoint end = now() + duration;
  while (now() < end && !failed()) {
    TimePoint until = std::min(end, now() + 1s);
    if (!later_.empty()) until = std::min(until, std::max(later_.begin()->first, now()));
    auto stop = [this] {
      if (options_.elections) watch_footprints();
      watch_progress();
      return failed() || std::ranges::any_of(mounted_, [this](const Mounted& mounted) {
               auto mount = static_cast<size_t>(&mounted - mounted_.data());
               return mounted.stopped && !cluster_.mount_node(mount).paused() && kernel(mount) &&
                      kernel(mount)->answers() > mounted.answers;
             });
    };
    if (until > now()) simulator.run_until(stop, until - now());
    while (!later_.empty() && later_.begin()->first <= now()) {
      std::function<void()> action = std::move(later_.begin()->second);
      later_.erase(later_.begin());
      action();
    }
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
      if (kernel(mount) && kernel(mount)->connected()) start_workers(mount);
    }
    watch();
  }
  return !failed();
}

void KernelRun::start_mount(size_t mount) {
  SimKernelSettings settings = settings_;
  settings.on_known_gap = [this](Gap gap, uint64_t inode) {
    const FileHistoryPtr file = file_of(inode);
    if (file && !file->lost && gaps_.excuse(gap)) spoil(*file);
  };
  settings.on_failed_write_back = [this, mount] { mounted_[mount].has_lost |= mounted_[mount].ill; };
  if (options_.story) {
    settings.trace = [this, mount](const std::string& line) {
      options_.story(fmt::format("{:12.6f}     kernel{}: {}",
                                 std::chrono::duration<double>(now().time_since_epoch()).count(), mount, line));
    };
  }
  cluster_.kernel_node(mount).start([settings](World& world) { return std::make_shared<SimKernel>(world, settings); });
}

bool KernelRun::start() {
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount)
    start_mount(mount);
  if (!cluster_.start()) return false;
  auto ready = [this] {
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
      if (!kernel(mount)->connected()) return false;
    }
    return true;
  };
  return cluster_.simulator().run_until(ready, 30s);
}

namespace {
Task<void> make_folders(SimKernel* kernel, std::shared_ptr<int> left) {
  for (size_t folder = 0; folder < kKernelFolders; ++folder) {
    int error = co_await kernel->mkdir("/d" + std::to_string(folder));
    if (error == 0) --*left;
  }
}
}  // namespace

bool KernelRun::prepare() {
  if (cold_ && !cold_->set_cold_goal(kRootInode, kFourPlusTwo.number)) return false;
  if (cold_) cold_->change_goals(random_->next_u64());
  const auto begin_list = [](FileSystem& fs) { return begin_change_list(fs, kRootInode); };
  if (options_.changes && !cluster_.run<Result<void>>(0, begin_list).value_or(Error(ErrorCode::kTimeout))) return false;
  has_list_ = options_.changes;
  auto left = std::make_shared<int>(kKernelFolders);
  cluster_.kernel_node(0).spawn(make_folders(kernel(0), left));
  auto error = std::make_shared<std::optional<int>>();
  if (has_submounts_) cluster_.kernel_node(0).spawn(keep_result(make_mountpoint(kernel(0), kernel(1)), error));
  return cluster_.simulator().run_until([&] { return *left == 0 && (!has_submounts_ || *error == 0); }, 30s);
}

RunResult KernelRun::run() {
  std::string failure = at_end();
  result_.failure = failure;
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount)
    result_.counts["pages held back by a truncation"] += kernel(mount) ? kernel(mount)->held_back() : 0;
  result_.trace_hash = cluster_.simulator().trace_hash();
  result_.masters = cluster_.wanted_masters().size();
  result_.events = cluster_.simulator().events();
  result_.simulated = now().time_since_epoch() - 1000s;
  return result_;
}

std::string KernelRun::at_end() {
  if (!start()) return "the cluster did not start";
  tell(fmt::format(
      "started with {} mounts, {} masters; recent={} expire={} parallel={} direct_mmap={} plus={} checks={} evicts={} "
      "clears_tail={}",
      cluster_.mounts(), cluster_.wanted_masters().size(), settings_.recent, settings_.expire_only,
      settings_.parallel_dirops, settings_.direct_mmap, settings_.readdirplus, settings_.checks_setattr,
      settings_.evicts_one_in, settings_.clears_tail));
  if (!prepare()) return "the directories could not be prepared";
  if (options_.elections) cluster_.simulator().run_for(1500ms);  // until the sessions have footprints
  TimePoint deadline = now() + kEnd;
  bool first = true;
  while ((first || work_left()) && !failed()) {
    first = false;
    run_for(some(500ms));
    if (!failed() && options_.faults != 0) options_.elections ? next_election() : next_fault();
    if (now() > deadline + outage_time_) fail("the workers have not ended after 600 s");
  }
  if (options_.inotify) check_last_events();
  wait_freed();
  if (cold_ && now() < calm_at_ + 2s) run_for(calm_at_ + 2s - now());  // a chunkserver may be down
  const Result<uint64_t> coded = cold_ && !failed() ? cold_->check_parts(false) : 0;
  if (!coded) fail("the parts of " + coded.error().message());
  result_.coded = coded.value_or(0);
  return options_.changes && !failed() ? check_root_list(cluster_) : failure_;
}

// The inodes without a name, and the sessions that keep them.
static std::string orphans(SimCluster& cluster) {
  const std::optional<size_t> leader = cluster.leading_master();
  if (!leader) return " no master leads";
  const Machine& machine = cluster.master_server(*leader)->machine();
  const std::string prefix = keys::prefix(keys::Kind::kOrphan);
  const std::unique_ptr<KvIterator> records = machine.records();
  std::string text;
  for (records->seek(prefix); records->valid() && records->key().starts_with(prefix); records->next()) {
    const InodeId inode(keys::first_id(records->key()));
    text += fmt::format(" inode {}", inode.value);
    for (SessionId session : machine.orphan_holders(inode, ReadMode::kMayBlock).value_or(std::vector<SessionId>()))
      text += fmt::format(" (session {})", session.value);
  }
  return text;
}

// All applications have closed their files: those without a name must not keep their space.
void KernelRun::wait_freed() {
  auto kept = [this]() -> uint64_t {
    std::optional<size_t> leader = cluster_.leading_master();
    return leader ? cluster_.master_server(*leader)->machine().counters().orphans : 1;
  };
  for (TimePoint limit = std::max(now(), calm_at_) + kFreedWithin; kept() > 0 && !failed(); run_for(500ms)) {
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
      // An old kernel drops a name only if the mount knows it, and a new process does not (docs/mount.md).
      if (kernel(mount)) kernel(mount)->drop_untimed_names(options_.restarts && !settings_.recent);
    }
    if (now() > limit) fail("files without names are kept, and no application uses them:" + orphans(cluster_));
  }
}

// ---- faults

bool KernelRun::may_fail(int error) {
  // ESTALE: an open file without a name disappears with the session.
  return (error == EIO || error == ESTALE) && now() < may_fail_until_;
}

// Marks files whose latest writes by this mount may not be durable. They are after some time without faults.
void KernelRun::data_may_be_lost(size_t mount, TimePoint calm_since) {
  for (auto& [inode, file] : files_) {
    file->time_lost = true;
    const auto is_here = [mount](const auto& store) { return store.second.mount == mount; };
    const auto written = file->written.find(mount);
    const bool is_recent =
        written != file->written.end() && std::max(written->second, calm_since) + kDurableWithin > now();
    if (is_recent || std::ranges::any_of(file->stores, is_here)) file->lost = true;
  }
}

// The mount's process has ended: pending calls of its applications may have taken effect or not.
void KernelRun::abandon(size_t mount) {
  data_may_be_lost(mount, calm_at_);
  names_may_be_lost(mount);
  for (Worker& worker : workers_) {
    if (worker.mount != mount) continue;
    worker.running = false;
    worker.open.clear();
    worker.locked.clear();
  }
  locks_.killed(mount, now());
  std::vector<CallPtr> gone;
  for (const auto& [number, call] : calls_) {
    if (call->mount == mount) gone.push_back(call);
  }
  for (const CallPtr& call : gone) {
    for (const Change& one : call->changes)
      one.target->unsure(one.change, now() + 30s);
    for (const auto& step : call->after)
      step();
    calls_.erase(call->number);
  }
}

void KernelRun::later(Duration after, std::function<void()> what) {
  TimePoint when = now() + after;
  calm_at_ = std::max(calm_at_, when);
  later_.emplace(when, std::move(what));
}

// Processes that die again and again would starve slow calls, and lose the session if they never renew it.
std::optional<Duration> KernelRun::fate(size_t mount) {
  Mounted& mounted = mounted_[mount];
  if (!work_left() || (options_.changes && !has_list_)) return std::nullopt;
  if (!std::exchange(mounted.must_die, false) && !random_->chance(1, dies_one_in_)) return std::nullopt;
  if (!mounted.process && now() > mounted.served_at + 1s) return std::nullopt;
  auto starves = [this](const auto& call) { return !call.second->signal && now() > call.second->begin + 3s; };
  if (now() > outage_end_ && std::ranges::any_of(calls_, starves)) return std::nullopt;
  if (spares_truncation()) return std::nullopt;
  if (mounted.process) mounted.served_at = now();
  mounted.process = nullptr;
  ++result_.restarts;
  ++result_.counts["fault: a mount's process is replaced"];
  tell(fmt::format("the process of mount{} dies", mount));
  return some(random_->chance(1, 8) ? 300ms : 5ms);
}

void KernelRun::crash_mount(size_t mount) {
  if (options_.restarts) watchdogs_[mount].forget();
  abandon(mount);
  dead_sessions_.mount_died(now());
  mounted_[mount] = {};
  cluster_.mount_node(mount).crash(Crash::kProcess);
  cluster_.kernel_node(mount).crash(Crash::kProcess);
  later(some(3s), [this, mount] {
    tell("back: mount" + std::to_string(mount));
    start_mount(mount);
    cluster_.start_mount(mount);
  });
}

void KernelRun::master_changes() {
  locks_.masters_changed(now());
  dead_sessions_.master_starts(now());
}

void KernelRun::ill_until(size_t mount, Duration duration) {
  mounted_[mount].ill = true;
  data_may_be_lost(mount, calm_at_);
  names_may_be_lost(mount);
  // By then, its session has ended, and the mount knows it.
  TimePoint well = now() + duration + 15s;
  locks_.doubt(mount, now(), well);
  may_fail_until_ = std::max(may_fail_until_, well + kErrorsAreTold);
  calm_at_ = std::max(calm_at_, well);
  later_.emplace(well, [this, mount] {
    watch_session(mount);
    if (std::exchange(mounted_[mount].has_lost, false)) {
      mounted_[mount].last_fenced = kernel(mount)->last_handle();
      data_may_be_lost(mount, {});
    }
    mounted_[mount].ill = false;
    locks_.well(mount, now());
  });
}

// The mount cannot renew its session for `duration` from now. Returns the length of its whole silence, which includes
// the previous one if the mount had no time to reconnect in between.
Duration KernelRun::silence_mount(size_t mount, Duration duration) {
  Mounted& mounted = mounted_[mount];
  if (now() > mounted.silent_until + kReconnect) {
    mounted.silent_since = now();
    mounted.was_cut_off = false;
  }
  mounted.silent_until = now() + duration;
  return mounted.silent_until - mounted.silent_since;
}

// A silent mount hears no recall, and its kernel reads cached pages without a request.
bool KernelRun::may_have_old_pages(size_t mount) {
  const Mounted& mounted = mounted_[mount];
  const bool is_unheard = now() > mounted.silent_since + kShort && now() < mounted.silent_until + kReconnect;
  return mounted.stopped || (mounted.was_cut_off && is_unheard);
}

void KernelRun::stop_mount(size_t mount, Duration duration) {
  SimNode& node = cluster_.mount_node(mount);
  node.pause();
  if (silence_mount(mount, duration) > kShort) {
    ill_until(mount, duration);
    mounted_[mount].stopped = true;
  }
  later(duration, [this, mount, &node] {
    tell("goes on: mount" + std::to_string(mount));
    if (kernel(mount)) mounted_[mount].answers = kernel(mount)->answers();
    if (node.paused()) node.resume();
  });
}

void KernelRun::cut_mount(size_t mount, Duration duration) {
  SimNode& node = cluster_.mount_node(mount);
  if (silence_mount(mount, duration) > kShort) {
    ill_until(mount, duration);
    mounted_[mount].was_cut_off = true;
  }
  for (size_t master : cluster_.wanted_masters())
    cluster_.simulator().block(node, cluster_.master(master));
  later(duration, [this, &node] {
    tell("unblocked: " + node.name());
    cluster_.simulator().unblock_all();
  });
}

// If the mount's session will lapse, sometimes kills the leader after that. Once per run, the silence may last for
// minutes. Returns its duration.
Duration KernelRun::vary_lapse(Duration duration) {
  if (duration < kLapsedAfter) return duration;
  const std::unique_ptr<Random> random = make_seeded_random(static_cast<uint64_t>(duration.count()));
  if (long_silence_ == 0s && random->chance(1, 6)) duration = long_silence_ = 6 * duration;
  if (random->chance(1, 2)) return duration;
  later(kLapsedAfter + Duration(random->below((duration - kLapsedAfter).count() + 1)), [this] {
    const size_t leader = cluster_.leading_master().value_or(0);
    tell("fault: the leader dies during a lapse");
    master_changes();
    cluster_.master(leader).crash(Crash::kProcess);
    later(1s, [this, leader] { cluster_.start_master(leader); });
  });
  return duration;
}

// A mount that returns soon keeps its session, so nothing may conflict with its report. One that is cut off for long
// still answers from its cache while the new leader works.
void KernelRun::next_election() {
  const std::optional<size_t> leader = cluster_.leading_master();
  const size_t mount = random_->below(cluster_.mounts());
  if (now() < calm_at_ + quiet_time_ || !leader || avoids_faults()) return;
  if (!mounted_[mount].process || !cluster_.mount_node(mount).running()) return;
  quiet_time_ = kReconnect + some(1s);
  constexpr std::array<uint32_t, 8> kKinds = {0,          kKillMount, kPause,     kPause,
                                              kPartition, kPartition, kPartition, kPartition};
  const uint32_t kind = kKinds[random_->below(kKinds.size())];
  const Duration duration = random_->chance(3, 4) ? 2s + some(kShort - 2s) : 6s + some(16s);
  result_.count_fault(fault_names(kKillMaster | kind));
  tell(fmt::format("fault: kill-master{} and {} (mount{}, {} ms)", *leader, fault_names(kind), mount, duration / 1ms));
  if (kind == kKillMount) crash_mount(mount);
  if (kind == kPause) stop_mount(mount, duration);
  if (kind == kPartition) cut_mount(mount, duration);
  master_changes();
  cluster_.master(*leader).crash(Crash::kProcess);
  later(some(1s), [this, master = *leader] { cluster_.start_master(master); });
}

// One fault at a time, with a pause to recover.
void KernelRun::next_fault() {
  if (now() < calm_at_ + quiet_time_ || avoids_faults()) return;
  quiet_time_ = 500ms + some(4s);
  if (options_.stalls) return next_stall();
  if (options_.hard && next_outage()) return;
  constexpr std::array<uint32_t, 7> kKinds = {kKillServer, kKillMaster, kKillMount, kPartition,
                                              kReset,      kPause,      kTransfer};
  uint32_t kind = kKinds[random_->below(kKinds.size())];
  if ((options_.faults & kind) == 0) return;
  size_t mount = random_->below(cluster_.mounts());
  if (!mounted_[mount].process || !cluster_.mount_node(mount).running()) return;
  std::vector<size_t> masters = cluster_.wanted_masters();
  size_t master = masters[random_->below(masters.size())];
  size_t server = random_->below(cluster_.servers());
  Duration duration = random_->chance(1, 2) ? some(kShort) : 6s + some(16s);
  if ((kind == kPartition || kind == kPause) && (!start_witness(mount, duration) || spares_truncation())) return;
  result_.count_fault(fault_names(kind));
  tell(fmt::format("fault: {} (mount{}, master{}, server{}, {} ms)", fault_names(kind), mount, master, server,
                   duration / 1ms));
  switch (kind) {
    case kKillServer:
      cluster_.server(server).crash(Crash::kProcess);
      return later(some(2s), [this, server] { cluster_.start_server(server); });
    case kKillMaster:
      master_changes();
      cluster_.master(master).crash(Crash::kProcess);
      return later(some(kShort), [this, master] { cluster_.start_master(master); });
    case kKillMount:
      return crash_mount(mount);
    case kPartition:
      return cut_mount(mount, vary_lapse(duration));
    case kReset:
      connections_cut_at_ = now();
      return cluster_.simulator().reset_connections(cluster_.mount_node(mount), cluster_.master(master));
    case kPause:
      return stop_mount(mount, vary_lapse(duration));
    default:
      connections_cut_at_ = now();
      master_changes();
      if (masters.size() > 1) cluster_.administrator().spawn(cluster_.transfer_leadership(MasterId{}));
  }
}

}  // namespace cairn
