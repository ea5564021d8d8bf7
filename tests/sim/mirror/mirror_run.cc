#include "tests/sim/mirror/mirror_run.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "fs/mirror/receive/work_directory.h"
#include "tests/sim/cold_user.h"
#include "tests/sim/mirror/site_faults.h"
#include "tests/sim/mirror/tree_changer.h"
#include "tests/sim/tree_model.h"
#include "tests/sim/workload_run.h"
#include "tests/support/check_machine.h"

namespace cairn::mirror {
namespace {

constexpr int kCommandAttempts = 30;

SimClusterOptions options_of_site(uint64_t seed, const WorkloadOptions& options) {
  SimClusterOptions cluster{.masters = options.masters != 0 ? options.masters : std::min<size_t>(masters_of(seed), 3),
                            .mounts = 2};
  cluster.server.store.hard_disk = has_hard_disks(seed);
  cluster.client.names_local = seed % 4 != 0;
  cluster.client.clone_min_bytes = 1;
  if (codes_chunks(seed)) code_quickly(cluster);
  return cluster;
}

// A site with its users and its faults. The writer also tries to change a mirror.
struct BusySite : SimSite {
  BusySite(Simulator& simulator, const std::string& site_name, SimClusterOptions options, Random& random)
      : SimSite(simulator, site_name, std::move(options)), name(site_name), faults(*this, random) {}
  std::string name;
  SiteFaults faults;
  std::optional<ColdUser> cold;
  uint32_t steps_left = 0;
  std::weak_ptr<TreeChanger> writer;  // expires when it has no steps left, or its mount dies
};

class MirrorRun {
 public:
  MirrorRun(uint64_t seed, const WorkloadOptions& options)
      : options_(options),
        seed_(seed),
        random_(make_seeded_random(seed)),
        simulator_(seed),
        one_(simulator_, "a", options_of_site(seed, options), *random_),
        other_(simulator_, "b", options_of_site(~seed, options), *random_) {}

  RunResult run() {
    prepare(one_, seed_);
    prepare(other_, ~seed_);
    for (int left = random_->chance(1, 4) ? 2 : 1; left > 0 && ok(); --left) {
      follow(2);
      const uint64_t kind = random_->below(5);
      if (kind == 0) revert_back_and_forth();
      if (kind == 1 || kind == 2) switch_over();
      if (kind > 2) fail_over_and_back();
    }
    follow(1);
    check_masters(one_);
    check_masters(other_);
    result_.masters = one_.cluster().masters();
    result_.trace_hash = simulator_.trace_hash();
    result_.events = simulator_.events();
    result_.simulated = simulator_.now().time_since_epoch();
    return result_;
  }

 private:
  bool ok() const { return result_.failure.empty(); }
  void fail(const std::string& why) {
    if (ok()) result_.failure = why;
  }
  template <class T>
  T must(const std::string& what, Result<T> result) {
    if (!result) fail(what + ": " + result.error().message());
    if constexpr (!std::is_void_v<T>) return result ? std::move(*result) : T();
  }
  void tell(const std::string& line) {
    if (options_.story)
      options_.story(
          fmt::format("{:.3f} {}", simulator_.now().time_since_epoch() / std::chrono::duration<double>(1), line));
  }
  void note(const std::string& what) {
    tell(what);
    ++result_.counts[what];
  }
  SiteInfo info_of(BusySite& site) { return must("asking the masters of " + site.name, site.info()); }
  TreePicture picture(BusySite& site, InodeId directory) {
    return ok() ? must("reading a tree at " + site.name, site.picture(directory)) : TreePicture();
  }
  TreePicture picture(BusySite& site, const StateId& id) {
    const SiteInfo info = info_of(site);
    const MirrorState* state = info.with_id(id);
    if (state == nullptr) fail(fmt::format("{} has lost the state with the epoch {}", site.name, id.epoch));
    return picture(site, state != nullptr ? state->top : InodeId());
  }
  void compare(const std::string& what, const TreePicture& found, const TreePicture& expected) {
    if (found != expected) fail(what + ": " + first_difference(found, expected));
    note("compared " + what);
  }

  void prepare(BusySite& site, uint64_t seed) {
    must("starting " + site.name, site.start());
    if (ok() && seed % 5 == 0)
      must("a trash", site.observe(change_trees(site.observer(), site.top(), SetTreeOp{.trash_ms = 3'600'000})));
    if (!ok() || !codes_chunks(seed)) return;
    must("a cold goal", site.cold.emplace(site.cluster()).set_cold_goal(site.top(), kFourPlusTwo.number));
  }

  // ---------------------------------------------------------------- what goes on all the time

  Task<void> write(BusySite* site, std::shared_ptr<TreeChanger> writer) {
    while (site->steps_left > 0) {
      --site->steps_left;
      const std::string done = co_await writer->step();
      tell(site->name + " " + done);
      ++result_.operations;
      co_await sleep_on(site->cluster().mount_node(SiteFaults::kWritingMount), 1ms * random_->below(50));
    }
    co_await writer->close_file();
  }

  void start_writer(BusySite& site) {
    FileSystem* fs = site.cluster().file_system(SiteFaults::kWritingMount);
    if (fs == nullptr || site.steps_left == 0 || !site.writer.expired()) return;
    auto writer = std::make_shared<TreeChanger>(*fs, site.top(), site.outside(), random_->next_u64());
    site.writer = writer;
    site.cluster().mount_node(SiteFaults::kWritingMount).spawn(write(&site, std::move(writer)));
  }

  void stop_writer(BusySite& site) {
    site.steps_left = 0;
    live_until("the writer's end", [&site] { return site.writer.expired(); });
  }

  // Holds `pull` back, so that the source keeps the state.
  Task<void> wait_for_check(SimNode* node, std::string snapshot) {
    unchecked_ = std::move(snapshot);
    while (!unchecked_.empty())
      co_await sleep_on(*node, 50ms);
  }

  // A slow link gives rounds checkpoints, and time for faults.
  void start_pull() {
    PullOptions options{.every_ms = 1000,
                        .bytes_per_second = seed_ % 2 == 0 ? 8 * kKiB : 0,
                        .keep = {{.for_ms = seed_ % 3 == 0 ? 1000U : 600'000U, .every_ms = 1}}};
    options.received = [this, node = &mirror_->pull_node()](std::string snapshot, uint64_t /*bytes*/) {
      return wait_for_check(node, std::move(snapshot));
    };
    options.failed = [this](const std::string& reason) {
      tell("pull: " + reason);
      ++result_.errors;
      last_error_ = reason;
      if (options_.faults == 0 && !promotes_) fail("pull: " + reason);
    };
    pull_ = mirror_->begin_pull(*source_, std::move(options));
  }

  void stop_pull() {
    SimSite::kill(mirror_->pull_node());
    pull_.reset();
    unchecked_.clear();
  }

  void check_round() {
    const SiteInfo info = info_of(*mirror_);
    const MirrorState state = must("the received snapshot", info.with_name(unchecked_));
    const TreePicture received = picture(*mirror_, state.top);
    compare("a round", received, picture(*source_, state.id));
    if (info.mirror && !info.mirror->check.damaged.empty())
      fail("the verification has found " + info.mirror->check.damaged + ": " + info.mirror->check.difference);
    received_.emplace_back(state.id, received);
    unchecked_.clear();
  }

  void live_until(const std::string& what, const std::function<bool()>& condition) {
    const TimePoint deadline = simulator_.now() + SimSite::kWaitMax;
    while (ok() && !condition()) {
      if (simulator_.now() > deadline) fail(what + " does not come; the last error of pull: " + last_error_);
      start_writer(one_);
      start_writer(other_);
      if (pull_ && !mirror_->pull_node().running()) start_pull();
      // Short steps let faults meet the few milliseconds of a fast round.
      simulator_.run_for(1ms * random_->below(random_->chance(1, 2) ? 20 : 300));
      if (!unchecked_.empty()) check_round();
      if (options_.faults == 0 || !random_->chance(1, 12)) continue;
      BusySite& site = random_->chance(1, 2) ? one_ : other_;
      const std::string fault = site.faults.begin_one();
      if (fault.empty()) continue;
      tell("at " + site.name + ":");
      note("fault: " + fault);
      ++result_.faults;
    }
  }

  // Like an administrator, it repeats the command until that has succeeded, or `is_done`.
  void repeat(BusySite& site, const std::string& what, const std::function<SimSite::Command(const SiteInfo&)>& command,
              const std::function<bool(const SiteInfo&)>& is_done) {
    for (int attempt = 1; ok(); ++attempt) {
      const SiteInfo info = info_of(site);
      if (!ok() || is_done(info)) return;
      tell(what + " at " + site.name);
      const SimSite::Outcome outcome = site.begin_command(Site::Role::kReceiver, command(info));
      live_until("the end of " + what, [&] { return outcome->has_value() || !site.command_node().running(); });
      const Result<void> done = outcome->value_or(Error(ErrorCode::kCancelled, "it was killed"));
      if (done) return;
      tell(what + ": " + done.error().message());
      if (attempt == kCommandAttempts || (options_.faults == 0 && what != "demote")) must(what, done);
      simulator_.run_for(1s);
    }
  }

  // ---------------------------------------------------------------- the stages

  void follow(uint64_t rounds) {
    if (!pull_ && ok()) start_pull();
    for (uint64_t i = 0; i < rounds && ok(); ++i) {
      source_->steps_left = options_.operations / (received_.empty() ? 2 : 3);
      if (!received_.empty()) mirror_->steps_left = 3;
      const size_t before = received_.size();
      live_until("a round",
                 [&] { return pull_->has_value() || (received_.size() > before && source_->steps_left == 0); });
      if (pull_->has_value()) fail("pull has ended: " + (**pull_ ? "without an error" : (*pull_)->error().message()));
    }
    source_->steps_left = options_.operations / 4;
    const TimePoint end = simulator_.now() + 1ms * random_->below(1500);
    live_until("some time", [&] { return simulator_.now() >= end; });
    stop_writer(*mirror_);
  }

  // The first attempt meets the writer, and perhaps its links to the outside.
  void demote_site(BusySite& site) {
    bool is_first = true;
    const auto command = [&](const SiteInfo& /*info*/) -> SimSite::Command {
      if (!std::exchange(is_first, false)) {
        stop_writer(site);
        (void)site.observe(empty_directory(site.observer(), site.outside(), "outside"));
      }
      return [](Site& opened) { return outcome_of(demote(opened, "")); };
    };
    repeat(site, "demote", command, [](const SiteInfo& info) { return info.base() != nullptr; });
    stop_writer(site);
  }

  void promote_mirror(bool force) {
    const auto command = [force](const SiteInfo& /*info*/) -> SimSite::Command {
      return [force](Site& site) { return outcome_of(promote(site, force, std::chrono::minutes(2), [] {})); };
    };
    const auto is_done = [this](const SiteInfo& info) { return !info.mirror || !ok(); };
    promotes_ = true;
    repeat(*mirror_, "promote", command, is_done);
    stop_pull();
    promotes_ = false;
  }

  // No state: to the empty directory.
  void revert_site(BusySite& site, const StateId& id) {
    const auto command = [&](const SiteInfo& info) -> SimSite::Command {
      const MirrorState* state = info.with_id(id);
      if (id && state == nullptr) fail("the state for a revert is lost");
      return [name = state != nullptr ? state->name : ""](Site& opened) { return outcome_of(revert(opened, name)); };
    };
    repeat(site, "revert", command, [](const SiteInfo& /*info*/) { return false; });
  }

  void revert_back_and_forth() {
    stop_pull();
    const SiteInfo before = info_of(*mirror_);
    if (!ok() || before.base() == nullptr) return;
    const auto [older, expected] = received_[random_->below(received_.size())];
    if (before.with_id(older) != nullptr) {
      revert_site(*mirror_, older);
      compare("a revert", picture(*mirror_, mirror_->top()), expected);
    }
    const StateId newest = before.base()->id;
    if (random_->chance(1, 3) || info_of(*mirror_).with_id(newest) == nullptr) {
      revert_site(*mirror_, {});
      if (picture(*mirror_, mirror_->top()).size() != 1) fail("the mirror is not empty");
      return;
    }
    revert_site(*mirror_, newest);
    const TreePicture reverted = picture(*mirror_, mirror_->top());
    compare("a revert", reverted, picture(*source_, newest));
  }

  void switch_over() {
    demote_site(*source_);
    promote_mirror(false);
    const TreePicture promoted = picture(*mirror_, mirror_->top());
    compare("a switchover", promoted, picture(*source_, source_->top()));
    std::swap(source_, mirror_);
  }

  void fail_over_and_back() {
    promotes_ = true;
    source_->set_reachable(random_->chance(1, 2));
    promote_mirror(true);
    source_->set_reachable(true);
    const SiteInfo promoted = info_of(*mirror_);
    const MirrorState* common = promoted.pins.empty() ? nullptr : promoted.with_epoch(promoted.pins[0].confirmed);
    if (common == nullptr) return fail("the promoted mirror keeps no state for its former source");
    const TreePicture expected = picture(*source_, common->id);
    compare("a failover", picture(*mirror_, mirror_->top()), expected);
    std::swap(source_, mirror_);
    source_->steps_left = 10;
    fail_back(common->id, expected);
  }

  void fail_back(const StateId& common, const TreePicture& expected) {
    demote_site(*mirror_);
    const TreePicture last = picture(*mirror_, mirror_->top());
    const uint64_t last_epoch = info_of(*mirror_).mirror.value_or(MirrorRecord()).base;
    if (ok()) start_pull();
    live_until("the refusal", [this] { return pull_->has_value(); });
    if (ok() && !(*pull_)->failed_with(ErrorCode::kConflict)) fail("a mirror with changes of its own was not refused");
    stop_pull();
    revert_site(*mirror_, common);
    compare("a failback", picture(*mirror_, mirror_->top()), expected);
    const SiteInfo info = info_of(*mirror_);
    const auto kept = std::ranges::find_if(info.states, [last_epoch](const MirrorState& state) {
      return state.epoch > last_epoch && state.name.starts_with("before-revert");
    });
    if (kept == info.states.end()) return fail("the failback has discarded the last state");
    compare("the state before a failback", picture(*mirror_, kept->top), last);
  }

  void check_masters(BusySite& site) {
    SimCluster& cluster = site.cluster();
    if (!cluster.fatal().empty()) fail(cluster.fatal());
    const auto is_ready = [&cluster] {
      const std::optional<size_t> leader = cluster.leading_master();
      return leader && cluster.master_server(*leader)->machine().has_cluster();
    };
    if (!simulator_.run_until(is_ready, 60s)) fail("no master leads");
    if (!ok()) return;
    const Machine& machine = cluster.master_server(cluster.leading_master().value_or(0))->machine();
    const std::string errors = testing::errors_of(testing::check_machine(machine));
    if (!errors.empty()) fail("fsck: " + errors);
    if (site.cold)
      result_.coded += std::ranges::count_if(site.cold->chunks(), [](const auto& one) { return one.chunk.is_coded(); });
  }

  const WorkloadOptions& options_;
  const uint64_t seed_;
  std::unique_ptr<Random> random_;
  RunResult result_;
  SimSite::Outcome pull_;  // null: none is to run
  std::string unchecked_;  // the snapshot of the last round
  std::string last_error_;
  bool promotes_ = false;  // `pull` may fail without a fault
  std::vector<std::pair<StateId, TreePicture>> received_;
  Simulator simulator_;
  BusySite one_, other_;
  BusySite* source_ = &one_;
  BusySite* mirror_ = &other_;
};

}  // namespace

RunResult run_mirror_seed(uint64_t seed, const WorkloadOptions& options) {
  return MirrorRun(seed, options).run();
}

}  // namespace cairn::mirror
