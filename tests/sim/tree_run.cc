// `cairn_sim --trees`: writers on several mounts work in one tree with a trash and a quota, while another mount makes
// and deletes snapshots and clones of it, and servers and mounts fail. BorderCrossings works in a second tree.
#include <algorithm>
#include <deque>
#include <fmt/core.h>
#include <utility>

#include "tests/sim/border_crossings.h"
#include "tests/sim/change_follower.h"
#include "tests/sim/clone_user.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/footprint_check.h"
#include "tests/sim/hidden_names.h"
#include "tests/sim/random_workload.h"
#include "tests/sim/tree_writer.h"
#include "tests/sim/volume_model.h"
#include "tests/support/check_machine.h"

namespace cairn {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr size_t kObserver = 0;  // the mount of the commands; it has no faults
constexpr size_t kWritingMounts = 3;
constexpr uint64_t kQuotaBytes = 500'000;
// Faults come only at the start of each round. Each new leader waits 10 s for dead mounts, so without a rest calls
// would time out.
constexpr Duration kFaultRound = seconds(50), kFaultTime = seconds(20);
constexpr Duration kRunMax = seconds(1200);

class TreeRun {
 public:
  TreeRun(uint64_t seed, const WorkloadOptions& options)
      : options_(options), random_(make_seeded_random(seed)), cluster_(seed, cluster_options(seed, options)) {
    result_.masters = cluster_.masters();
    uses_clones_ = seed % 2 == 1;
    uses_locks_ = seed % 3 == 0;
    if (codes_chunks(seed)) cold_.emplace(cluster_);
  }

  RunResult run() {
    if (!cluster_.start()) fail("the cluster did not start");
    if (cold_ && ok() && !cold_->set_cold_goal(kRootInode, kFourPlusTwo.number)) fail("the cold goal was refused");
    if (cold_ && ok()) cold_->change_goals(random_->next_u64());
    observe(&TreeRun::prepare);
    observe(&TreeRun::start_crossings);
    for (size_t i = 0; i < 2 * kWritingMounts && ok(); ++i)
      start_writer(1 + i % kWritingMounts);
    if (ok()) cluster_.mount_node(kObserver).spawn(make_copies());
    if (ok()) volumes_.start(cluster_);
    const TimePoint began = simulator().now();
    while (ok() && is_working() && simulator().now() < TimePoint{} + kRunMax) {
      simulator().run_for(milliseconds(random_->below(400)));
      const bool rests = (simulator().now() - began) % kFaultRound > kFaultTime;
      if (options_.faults != 0 && !rests && is_working() && random_->chance(1, 3)) make_fault();
    }
    ending_ = true;
    if (!simulator().run_until([this] { return !ok() || (!is_working() && copier_done_); }, kRunMax))
      fail("the programs did not end");
    volumes_.stop();
    if (!simulator().run_until([this] { return !ok() || volumes_.has_stopped(); }, kRunMax))
      fail("the users of volumes did not end");
    simulator().run_for(seconds(15));  // dead sessions end
    check_parts();
    observe(&TreeRun::check_copies);
    if (options_.changes) observe(&TreeRun::check_follower);
    observe(&TreeRun::check_crossings);
    observe(&TreeRun::check_quota);
    observe(&TreeRun::check_trash);
    check_masters();
    result_.trace_hash = simulator().trace_hash();
    result_.events = simulator().events();
    result_.simulated = simulator().now().time_since_epoch();
    return result_;
  }

 private:
  struct Program {
    TreeWriter writer;
    size_t mount = 0;
    bool running = true;
    uint64_t started = UINT64_MAX;  // when its directory was made
    // From then on, its mount may have lost changes. Only snapshots from before are compared with its history.
    uint64_t doubtful = UINT64_MAX;
  };
  // A snapshot or a clone of the tree.
  struct Copy {
    std::string path;  // from the root
    Period call;
    std::optional<TreeState> first_read = {};
    TimePoint locked_until{};  // at least; time without a leader extends a lock
    bool had_lock = false;
  };

  static SimClusterOptions cluster_options(uint64_t seed, const WorkloadOptions& options) {
    SimClusterOptions cluster;
    cluster.master.footprints = footprints_of(seed, options);
    cluster.server.store.hard_disk = has_hard_disks(seed);
    maybe_compress(seed, cluster.server.store);
    cluster.master.snapshot_lock_max = kRunMax;
    cluster.masters = options.masters != 0 ? options.masters : masters_of(seed);
    cluster.chunkservers = 4;
    cluster.mounts = 1 + kWritingMounts;
    cluster.client.names_local = seed % 4 != 0;
    cluster.client.hard = options.hard;
    if (codes_chunks(seed)) code_quickly(cluster);
    return cluster;
  }
  Simulator& simulator() { return cluster_.simulator(); }
  FileSystem& observer() { return *cluster_.file_system(kObserver); }
  bool ok() const { return result_.failure.empty(); }
  bool is_working() const {
    return std::ranges::any_of(programs_, &Program::running) || crossings_.is_working() ||
           (hidden_names_ && hidden_names_->is_working());
  }
  void fail(const std::string& why) {
    if (ok()) result_.failure = why;
  }
  void tell(const std::string& line) {
    if (options_.story)
      options_.story(fmt::format(
          "{:.3f} #{} {}", simulator().now().time_since_epoch() / std::chrono::duration<double>(1), order_, line));
  }
  Task<void> sleep(size_t mount, Duration time) {
    Condition never(cluster_.mount_node(mount).executor());
    Clock& clock = cluster_.mount_node(mount).clock();
    (void)co_await never.wait_until(clock, clock.now() + time);
  }
  void observe(Task<Result<void>> (TreeRun::*task)()) {
    if (!ok()) return;
    const auto done = cluster_.run<Result<void>>(kObserver, [&](FileSystem&) { return (this->*task)(); }, kRunMax);
    if (!done || !*done) fail(done ? done->error().message() : "a check did not end");
  }

  Task<Result<void>> prepare() {
    Result<Entry> made = co_await observer().make_directory(kRootInode, "t", 0755, {});
    if (!made) co_return made.error();
    top_ = made->attributes.inode;
    Result<MutationReply> set = co_await change_trees(observer(), top_, SetTreeOp{.trash_ms = 24 * 3600 * 1000});
    if (set)
      set = co_await change_trees(observer(), top_, SetQuotaOp{.limits = Limits{.hard = {.bytes = kQuotaBytes}}});
    if (!set) co_return set.error();
    if (!options_.changes) co_return Result<void>();
    Result<void> followed = co_await follower_.start(&cluster_, kObserver, top_);
    if (followed) followed = co_await hidden_names_.emplace(random_->next_u64()).start(&cluster_, options_.operations);
    co_return followed;
  }

  // ---------------------------------------------------------------- the programs

  Task<Result<void>> start_crossings() { return crossings_.start(&cluster_, options_.operations); }

  void start_writer(size_t mount) {
    programs_.push_back({TreeWriter(fmt::format("w{}", programs_.size()), random_->next_u64(), order_), mount});
    cluster_.mount_node(mount).spawn(write(programs_.back()));
  }

  Task<void> write(Program& program) {
    FileSystem& fs = *cluster_.file_system(program.mount);
    TreeWriter& writer = program.writer;
    Result<void> done = co_await writer.start(fs, top_);
    if (done) program.started = ++order_;
    for (uint32_t i = 0; i < options_.operations && done && program.doubtful == UINT64_MAX; ++i) {
      if (random_->chance(1, 2)) co_await sleep(program.mount, milliseconds(random_->below(60)));
      const TimePoint began = simulator().now();
      done = co_await writer.step(fs);
      tell(fmt::format("{} {}: {}", writer.name(), writer.last_call(), done ? "ok" : done.error().message()));
      result_.longest = std::max(result_.longest, simulator().now() - began);
      result_.count_call(writer.last_call());
      if (done.failed_with(ErrorCode::kQuota)) ++result_.errors;
      if (done.failed_with(ErrorCode::kQuota)) done = {};
    }
    if (done) done = co_await writer.finish(fs);
    if (done) done = co_await fs.sync_all(kNever);
    program.running = false;
    if (program.doubtful == UINT64_MAX && !done)
      fail(fmt::format("{} {}: {}", writer.name(), writer.last_call(), done.error().message()));
  }

  Task<void> make_copies() {
    if (uses_clones_) {
      CloneUser user(observer(), random_->next_u64());
      Result<void> used = co_await user.run();
      if (!used) fail("a fresh clone: " + used.error().message());
    }
    for (int i = 0; !ending_ && ok(); ++i) {
      co_await sleep(kObserver, milliseconds(random_->below(300)));
      const std::string name = fmt::format("s{}", i);
      const bool clones = random_->chance(1, 4);
      Copy copy{.path = clones ? name : "t/.snapshots/" + name, .call = {.begin = ++order_}};
      const uint64_t lock_ms = uses_locks_ && !clones && random_->chance(1, 2) ? 1 + random_->below(20'000) : 0;
      copy.had_lock = lock_ms > 0;
      copy.locked_until = simulator().now() + milliseconds(lock_ms);
      Result<MutationReply> made =
          co_await (clones ? change_trees(observer(), kRootInode, CloneTreeOp{.name = name, .source = top_})
                           : change_trees(observer(), top_, SnapshotOp{.name = name, .lock_ms = lock_ms}));
      copy.call.end = ++order_;
      tell(fmt::format("{} from #{}: {}", copy.path, copy.call.begin, made ? "made" : made.error().message()));
      if (!made && !made.failed_with(ErrorCode::kAgain)) fail(copy.path + ": " + made.error().message());
      if (!made) continue;
      ++result_.copies;
      Result<void> done;
      if (random_->chance(1, 3)) done = co_await check_copy(copy);
      copies_.push_back(std::move(copy));
      if (done && random_->chance(1, 3)) done = co_await delete_a_snapshot();
      if (!done) fail(done.error().message());
    }
    copier_done_ = true;
  }

  Task<Result<void>> delete_a_snapshot() {
    const auto copy = copies_.begin() + static_cast<ptrdiff_t>(random_->below(copies_.size()));
    const std::string path = copy->path;
    if (!path.contains('/')) co_return Result<void>();
    const SnapshotOp op{.name = path.substr(path.rfind('/') + 1), .remove = true};
    Result<MutationReply> deleted = co_await change_trees(observer(), top_, op);
    if (copy->had_lock && deleted.failed_with(ErrorCode::kPermission)) co_return Result<void>();
    if (!deleted) co_return deleted.error().in("deleting " + path);
    if (simulator().now() + milliseconds(1) < copy->locked_until) fail(path + " was deleted during its lock");
    copies_.erase(copy);
    Result<InodeId> found = co_await find_path(observer(), kRootInode, path);
    co_return found ? Error(ErrorCode::kExists, path + " is deleted, but can be found") : Result<void>();
  }

  // ---------------------------------------------------------------- faults

  void make_fault() {
    const size_t mount = 1 + random_->below(kWritingMounts);
    const size_t master = cluster_.leading_master().value_or(0);
    const size_t server = random_->below(cluster_.servers());
    const Duration time = milliseconds(random_->below(2500));
    const Crash crash = random_->chance(1, 2) ? Crash::kPower : Crash::kProcess;
    switch (random_->below(6)) {
      case 0:
        result_.count_fault("a master dies");
        tell(fmt::format("master {} dies", master));
        cluster_.master(master).crash(crash);
        simulator().run_for(time);
        return cluster_.start_master(master);
      case 1:
        result_.count_fault("a chunkserver dies");
        tell(fmt::format("chunkserver {} dies", server));
        cluster_.server(server).crash(crash);
        simulator().run_for(time);
        cluster_.start_server(server);
        return simulator().run_for(seconds(2));
      case 2:
        result_.count_fault("a master stops");
        tell(fmt::format("master {} is stopped", master));
        return stop_for(cluster_.master(master), time);
      case 3:
        result_.count_fault("a mount stops");
        tell(fmt::format("mount {} is stopped", mount));
        return stop_for(cluster_.mount_node(mount), time);
      case 4:
        result_.count_fault("a mount loses its connection");
        tell(fmt::format("mount {} loses its connection", mount));
        return simulator().reset_connections(cluster_.mount_node(mount), cluster_.master(master));
      default:
        return random_->chance(1, 2) && programs_.size() < 10 ? lose_mount(mount) : void();
    }
  }

  void stop_for(SimNode& node, Duration time) {
    node.pause();
    simulator().run_for(time);
    node.resume();
    simulator().run_for(seconds(1));
  }

  // After the lapse, the leader may die, and the mount may hang for minutes.
  void hang(SimNode& node) {
    const std::unique_ptr<Random> random = make_seeded_random(simulator().events());
    node.pause();
    simulator().run_for(seconds(13));
    if (random->chance(1, 3)) {
      const size_t master = cluster_.leading_master().value_or(0);
      tell(fmt::format("master {} dies", master));
      cluster_.master(master).crash(Crash::kProcess);
      cluster_.start_master(master);
    }
    stop_for(node, seconds(random->chance(1, 8) ? random->below(150) : 0));
  }

  void lose_mount(size_t mount) {
    const bool hangs = random_->chance(1, 2);
    result_.count_fault(hangs ? "a mount hangs" : "a mount dies");
    tell(fmt::format("mount {} {}", mount, hangs ? "hangs until its session has lapsed" : "dies"));
    for (Program& program : programs_) {
      if (program.mount == mount && program.running) program.doubtful = std::min(program.doubtful, ++order_);
      if (program.mount == mount && !hangs) program.running = false;
    }
    volumes_.lose_mount(mount);
    crossings_.lose_mount(mount, !hangs);
    if (hangs) {
      hang(cluster_.mount_node(mount));
    } else {
      cluster_.mount_node(mount).crash(Crash::kProcess);
      cluster_.start_mount(mount);
      if (!cluster_.wait_for_mount(mount)) return fail("a mount did not start");
    }
    start_writer(mount);
    volumes_.start_filler(mount);
  }

  // ---------------------------------------------------------------- checks

  // A copy never changes, and shows the directories of all writers at one instant within its call.
  Task<Result<void>> check_copy(Copy& copy) {
    Result<InodeId> top = co_await find_path(observer(), kRootInode, copy.path);
    if (!top) co_return top.error().in(copy.path);
    Result<TreeState> read = co_await read_tree(observer(), *top);
    if (!read) co_return read.error().in(copy.path);
    if (copy.first_read && *copy.first_read != *read)
      fail(copy.path + " has changed from" + summary_of(*copy.first_read) + " to" + summary_of(*read));
    copy.first_read = std::move(*read);
    co_return Result<void>();
  }

  void judge(const Copy& copy) {
    std::vector<std::vector<Period>> periods;
    for (const Program& program : programs_) {
      const std::string prefix = program.writer.name() + '/';
      if (program.doubtful < copy.call.end) continue;
      if (program.started < copy.call.begin && !copy.first_read->contains(prefix)) fail(copy.path + " lacks " + prefix);
      TreeState state;
      for (const auto& [path, content] : *copy.first_read) {
        if (path.starts_with(prefix) && path != prefix) state[path.substr(prefix.size())] = content;
      }
      // The call that a lost mount was making is not in its history.
      periods.push_back(program.writer.history().periods_of(state));
      if (program.doubtful != UINT64_MAX && periods.back().empty()) periods.pop_back();
      if (!share_an_instant(copy.call, periods))
        return fail(copy.path + " shows " + prefix + " at no instant of the others:" + summary_of(state));
    }
  }

  Task<Result<void>> check_copies() {
    for (Copy& copy : copies_) {
      Result<void> read = co_await check_copy(copy);
      if (!read) co_return read;
      judge(copy);
    }
    co_return Result<void>();
  }

  Task<Result<void>> check_follower() {
    Result<TreeState> all = co_await read_tree(observer(), top_);
    if (!all) co_return all.error();
    std::string wrong = follower_.compare(*all);
    for (const Copy& copy : copies_) {
      if (wrong.empty() && copy.path.contains('/'))
        wrong = follower_.compare_snapshot(copy.path.substr(copy.path.rfind('/') + 1), *copy.first_read);
    }
    if (wrong.empty() && hidden_names_) wrong = hidden_names_->check();
    if (!wrong.empty()) fail("the list of changes: " + wrong);
    co_return Result<void>();
  }

  Task<Result<void>> check_crossings() { return crossings_.check(); }

  Task<Result<void>> check_quota() {
    Result<TreeState> all = co_await read_tree(observer(), top_);
    if (!all) co_return all.error();
    Result<AccountsReply> reply = co_await ask_about_trees(observer(), top_, AccountsRequest{});
    if (!reply) co_return reply.error();
    const Usage usage = reply->accounts.at(0).usage;
    if (usage.bytes != bytes_in(*all) || usage.files + usage.directories != all->size() + 1)
      fail(fmt::format("the account has {} bytes, the tree {}", usage.bytes, bytes_in(*all)));
    // The recovery of a dead mount's files may add to them.
    const bool all_lived =
        std::ranges::all_of(programs_, [](const Program& one) { return one.doubtful == UINT64_MAX; });
    if (all_lived && usage.bytes > kQuotaBytes) fail(fmt::format("the tree exceeds its quota: {} bytes", usage.bytes));
    for (const Copy& copy : copies_) {
      if (all_lived && bytes_in(*copy.first_read) > kQuotaBytes) fail(copy.path + " exceeds the quota");
    }
    co_return Result<void>();
  }

  Task<Result<void>> check_trash() {
    for (const Program& program : programs_) {
      if (program.doubtful != UINT64_MAX) continue;
      for (const auto& [inode, content] : program.writer.removed()) {
        const RestoreTrashOp op{.inode = inode, .new_parent = kRootInode, .new_name = "restored-" + to_string(inode)};
        Result<MutationReply> restored = co_await change_trees(observer(), kRootInode, op);
        if (!restored) co_return restored.error().in("restoring inode " + to_string(inode));
        Result<Payload> data = co_await read_range(observer(), inode, 0, kMiB);
        if (!data) co_return data.error().in("reading the restored inode " + to_string(inode));
        if (flatten(*data).view() != content) fail("the trash has changed inode " + to_string(inode));
      }
    }
    co_return Result<void>();
  }

  void check_parts() {
    const Result<uint64_t> coded = cold_ && ok() ? cold_->check_parts(false) : 0;
    if (!coded) return fail("the parts of " + coded.error().message());
    result_.coded = *coded;
  }

  void check_masters() {
    if (!cluster_.fatal().empty()) fail(cluster_.fatal());
    if (!ok()) return;
    simulator().run_until([this] { return cluster_.leading_master().has_value(); }, seconds(60));
    const Machine& machine = cluster_.master_server(cluster_.leading_master().value_or(0))->machine();
    const std::string errors = testing::errors_of(testing::check_machine(machine));
    if (!errors.empty()) fail("fsck: " + errors);
  }

  const WorkloadOptions& options_;
  std::unique_ptr<Random> random_;
  RunResult result_;
  uint64_t order_ = 0;
  InodeId top_;
  std::deque<Program> programs_;
  std::vector<Copy> copies_;
  bool ending_ = false, copier_done_ = false, uses_clones_ = false, uses_locks_ = false;
  VolumeModel volumes_{
      random_->next_u64(),
      kObserver,
      {.tell = [this](const std::string& line) { tell(line); }, .fail = [this](const std::string& why) { fail(why); }}};
  BorderCrossings crossings_{random_->next_u64(), order_, [this](const std::string& line) { tell(line); },
                             [this](const std::string& why) { fail(why); }};
  ChangeFollower follower_;
  std::optional<HiddenNames> hidden_names_;
  SimCluster cluster_;  // its tasks use the members above
  std::optional<ColdUser> cold_;
};

}  // namespace

RunResult run_tree_seed(uint64_t seed, const WorkloadOptions& options) {
  return TreeRun(seed, options).run();
}

}  // namespace cairn
