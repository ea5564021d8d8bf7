#include "tests/sim/workload_run.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <ranges>
#include <utility>

#include "tests/sim/change_follower.h"
#include "tests/sim/faults/healing.h"

namespace cairn {

namespace {
constexpr size_t kWorkersPerMount = 2;
constexpr size_t kFolders = 3;
constexpr size_t kNames = 5;
constexpr uint32_t kAddedOperations = 15;              // of each worker
constexpr Duration kBound = std::chrono::seconds(75);  // request_timeout, plus the possible cost of a stall
constexpr std::string_view kNameOfFault[] = {
    "kill-server", "kill-master", "kill-mount",      "power-server", "power-master",
    "power-all",   "partition",   "reset",           "pause",        "full",
    "rot",         "rough",       "transfer",        "members",      "isolate",
    "wall",        "kill-most",   "stop-master",     "master-disk",  "lookups",
    "late-return", "tables",      "old-server-disk", "shortage",     "hang",
    "firewall"};
}  // namespace

size_t masters_of(uint64_t seed) {
  constexpr std::array<size_t, 4> kMasters = {1, 3, 3, 5};
  return kMasters[make_seeded_random(seed ^ 0x3a57e25)->below(kMasters.size())];
}

void maybe_compress(uint64_t seed, StoreOptions& store) {
  const bool is_of_regression_tests = seed >= 10'000 && seed < 80'000'000;  // these seeds must keep their stories
  if (is_of_regression_tests || make_seeded_random(seed ^ 0x2106)->chance(1, 2)) return;
  store.compress = true;
  store.compress_delay = Duration::zero();
  store.segment_size_bytes = 256 * kKiB;
  store.inline_limit_bytes = 2 * kBlockSizeBytes;
}

bool has_hard_disks(uint64_t seed) {
  return make_seeded_random(seed ^ 0xd15c)->chance(1, 2);
}

bool parse_faults(std::string_view text, uint32_t& faults) {
  faults = 0;
  while (!text.empty()) {
    size_t comma = text.find(',');
    std::string_view word = text.substr(0, comma);
    text = comma == std::string_view::npos ? std::string_view{} : text.substr(comma + 1);
    auto found = std::ranges::find(kNameOfFault, word);
    if (word == "all") {
      faults = kAllFaults;
    } else if (word == "default") {
      faults |= default_faults();
    } else if (found != std::end(kNameOfFault)) {
      faults |= 1u << (found - std::begin(kNameOfFault));
    } else if (word != "none") {
      return false;
    }
  }
  return true;
}

std::string fault_names(uint32_t faults) {
  std::string text;
  for (size_t i = 0; i < std::size(kNameOfFault); ++i) {
    if (faults >> i & 1) text += (text.empty() ? "" : ",") + std::string(kNameOfFault[i]);
  }
  return text.empty() ? "none" : text;
}

uint32_t default_faults() {
  return kAllFaults;
}

RunResult run_seed(uint64_t seed, const WorkloadOptions& options) {
  WorkloadRun run(seed, options);
  return run.run();
}

// ---- bookkeeping

WorkloadRun::Running::Running(WorkloadRun& run, std::string what)
    : run_(run), number_(run.next_running_++), begin_(run.cluster_.simulator().now()) {
  run.result_.count_call(what);
  run.running_[number_] = {std::move(what), begin_};
}

WorkloadRun::Running::~Running() {
  run_.result_.longest = std::max(run_.result_.longest, run_.cluster_.simulator().now() - begin_);
  run_.running_.erase(number_);
}

void RunResult::count_call(std::string_view what) {
  ++operations;
  std::string kind;
  for (const auto piece : std::views::split(what, ' ')) {
    const std::string_view word(piece);
    const bool is_argument = word.find_first_of("0123456789/") != word.npos || word == "inode" || word == "file";
    if (is_argument && !kind.empty()) break;
    if (!is_argument) kind += fmt::format(" {}", word);
  }
  ++counts["call:" + kind];
}

void RunResult::count_fault(std::string_view kind, uint64_t times) {
  faults += times;
  counts[fmt::format("fault: {}", kind)] += times;
}

WorkloadRun::WorkloadRun(uint64_t seed, const WorkloadOptions& options)
    : options_(options),
      seed_(seed),
      random_(make_seeded_random(seed)),
      rough_((options.faults & kRough) != 0 && !options.names && seed % 4 == 3),
      cluster_(seed, cluster_for_faults(seed, options)),
      faults_(cluster_, *random_, *this, fault_options()) {
  for (size_t folder = 0; folder < kFolders; ++folder) {
    for (size_t name = 0; name < kNames; ++name)
      slots_.push_back({.folder = folder,
                        .name = std::string(1, static_cast<char>('a' + name)),
                        .now = {},
                        .busy = false,
                        .frozen = false,
                        .changed = {},
                        .changed_by = 0});
  }
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
    for (size_t i = 0; i < kWorkersPerMount; ++i) {
      Worker worker;
      worker.mount = mount;
      worker.left = options_.operations * (group() ? 2 : 1);  // changing the group takes a while
      workers_.push_back(std::move(worker));
    }
  }
}

FaultOptions WorkloadRun::fault_options() {
  FaultOptions faults{.seed = seed_, .kinds = options_.faults, .rough = rough_, .local_names = options_.names};
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount)
    faults.clients.push_back(&cluster_.mount_node(mount));
  return faults;
}

void WorkloadRun::fail(const std::string& reason) {
  if (failed()) return;
  failure_ = reason;
  tell("FAILED: " + reason);
}

void WorkloadRun::tell(const std::string& line) {
  cluster_.simulator().note(line);
  if (!options_.story) return;
  auto micro =
      std::chrono::duration_cast<std::chrono::microseconds>(cluster_.simulator().now().time_since_epoch()).count();
  options_.story(fmt::format("{:12.6f} {}", static_cast<double>(micro) / 1e6, line));
}

void WorkloadRun::start_workers(size_t mount) {
  for (Worker& worker : workers_) {
    if (worker.mount != mount || worker.running || worker.left == 0) continue;
    worker.running = true;
    cluster_.mount_node(mount).spawn(work(worker));
  }
}

bool WorkloadRun::work_left() const {
  return std::ranges::any_of(workers_, [](const Worker& worker) { return worker.left > 0 || worker.running; });
}

void WorkloadRun::add_work() {
  for (Worker& worker : workers_)
    worker.left += kAddedOperations;
}

bool WorkloadRun::may_be_full() {
  return cluster_.simulator().now() < faults_.full_until();
}

// Data that is not durable may have failed in the background. The next write, fsync or close will report it.
bool WorkloadRun::may_be_lost(const Object& object) {
  return (rough_ || may_be_full()) && !object.model.clean();
}

void WorkloadRun::client_died(const SimNode& node) {
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
    if (&node == &cluster_.mount_node(mount)) abandon(mount);
  }
}

// The mount's process has ended: pending operations of its workers may have taken effect or not.
void WorkloadRun::abandon(size_t mount) {
  ++lives_[mount];
  std::vector<NameChanges> unanswered;
  for (Worker& worker : workers_) {
    if (worker.mount != mount) continue;
    worker.running = false;
    if (!worker.changes.empty()) unanswered.push_back(std::exchange(worker.changes, {}));
    if (worker.object) worker.object->busy = false;
    worker.object.reset();
    if (worker.source) worker.source->busy = false;
    worker.source.reset();
  }
  if (options_.names) {
    lose_names(mount, std::move(unanswered));
  } else {
    std::ranges::move(unanswered, std::back_inserter(unsure_names_));
  }
  for (const ObjectPtr& object : objects_) {
    object->times.forget();
    if (object->owner != mount) continue;
    object->owner.reset();
    object->changed = cluster_.simulator().now();
    if (!object->model.clean()) object->unsure = true;
  }
}

void WorkloadRun::watch_bounds() {
  faults_.tend();
  if (!cluster_.fatal().empty()) fail(cluster_.fatal());
  const std::string wrong = group() && !failed() ? states_.compare(faults_.tables().node()) : "";
  if (!wrong.empty()) fail(wrong);
  for (const auto& [number, running] : running_) {
    Duration took = cluster_.simulator().now() - running.second;
    Duration bound = rough_ ? 2 * kBound : kBound;
    if (took > bound) fail("'" + running.first + "' has not ended after " + std::to_string(took / 1s) + " s");
  }
}

bool WorkloadRun::run_for(Duration duration) {
  Simulator& simulator = cluster_.simulator();
  TimePoint end = simulator.now() + duration;
  while (simulator.now() < end && !failed()) {
    TimePoint until = std::min(end, simulator.now() + 1s);
    if (const auto due = faults_.outages().next_due()) until = std::min(until, std::max(*due, simulator.now()));
    // A real master ends with its fatal error, so this one must not answer any further request.
    const auto must_look = [this] { return failed() || !cluster_.fatal().empty(); };
    if (until > simulator.now()) simulator.run_until(must_look, until - simulator.now());
    faults_.outages().run_due();
    for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
      if (cluster_.file_system(mount)) start_workers(mount);
    }
    watch_bounds();
  }
  return !failed();
}

// ---- the run

RunResult WorkloadRun::run() {
  std::string failure = at_end();
  result_.failure = failure_.empty() ? failure : failure_;
  for (const auto& [kind, count] : faults_.outages().counts())
    result_.count_fault(fault_names(kind), count);
  result_.trace_hash = cluster_.simulator().trace_hash();
  result_.masters = cluster_.wanted_masters().size();
  result_.events = cluster_.simulator().events();
  result_.simulated = cluster_.simulator().now().time_since_epoch() - 1000s;
  return result_;
}

uint64_t WorkloadRun::leader_term() {
  const std::optional<size_t> leader = cluster_.leading_master();
  return leader ? cluster_.master_server(*leader)->log().term() : 0;
}

bool WorkloadRun::clock_may_have_stepped() {
  return leader_term() != first_term_ || faults_.outages().counts().contains(kWall);
}

void WorkloadRun::work_with_faults() {
  first_term_ = leader_term();
  TimePoint deadline = cluster_.simulator().now() + 600s;
  while (work_left() && !failed()) {
    run_for(some_time(*random_, 700ms));
    if (!failed() && work_left()) {
      note_told_by_time();
      faults_.begin_next();
    }
    if (cluster_.simulator().now() > deadline) fail("the workers have not ended after 600 s");
  }
  faults_.finish();  // it may add work
  for (deadline = cluster_.simulator().now() + 600s; work_left() && run_for(1s);) {
    if (cluster_.simulator().now() > deadline) fail("the workers have not ended 600 s after the last fault");
  }
}

std::string WorkloadRun::at_end() {
  if (!cluster_.start()) return "the cluster did not start";
  tell(fmt::format("started with {} mounts{}{}", cluster_.mounts(),
                   group() ? fmt::format(", {} masters", cluster_.wanted_masters().size()) : "",
                   rough_ ? ", rough" : ""));
  if (codes_chunks(seed_)) {
    const Result<void> set = cold_.emplace(cluster_).set_cold_goal(kRootInode, kFourPlusTwo.number);
    if (!set) return "setting the cold goal: " + set.error().message();
    cold_->change_goals(seed_);
  }
  const auto begin_list = [](FileSystem& fs) { return begin_change_list(fs, kRootInode); };
  if (options_.changes && !do_on(0, "beginning the list of changes", begin_list)) return failure_;
  bool made = do_on(0, "creating directories", [this](FileSystem& fs) { return make_folders(fs); });
  if (!made) return failure_;
  work_with_faults();
  if (!failed()) faults_.recover();
  if (failed()) return failure_;
  // First, because a dead mount may have removed the name of a file.
  if (!do_on(0, "resolving names", [this](FileSystem& fs) { return resolve_names(fs, 0); })) return failure_;
  for (size_t mount = cluster_.mounts(); mount-- > 0;) {
    if (!do_on(mount, "resolving", [this, mount](FileSystem& fs) { return resolve_all(fs, mount); })) return failure_;
  }
  expect_healing(faults_.outages());
  if (failed()) return failure_;
  if (random_->chance(1, 2) && (options_.faults & kPowerAll) != 0) {
    tell("power cut of everything at the end");
    faults_.cut_all_power();
    faults_.outages().heal_all();
    if (!run_for(1ms) || !faults_.wait_until_ready("the last power cut")) return failure_;
  }
  verify_parts();
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount)
    do_on(mount, "verifying", [this](FileSystem& fs) { return verify_all(fs); });
  const std::string wrong = group() && !failed() ? states_.compare_when_caught_up() : "";
  if (!wrong.empty()) fail(wrong);
  return options_.changes && !failed() ? check_root_list(cluster_) : failure_;
}

}  // namespace cairn
