#include "tests/sim/mirror/mirror_run.h"

#include <algorithm>
#include <fmt/core.h>
#include <utility>

#include "tests/sim/cold_user.h"
#include "tests/sim/faults/master_states.h"
#include "tests/sim/mirror/site_faults.h"
#include "tests/sim/mirror/tree_changer.h"
#include "tests/sim/sleep_on.h"
#include "tests/sim/tree_model.h"

namespace cairn::mirror {
namespace {

constexpr int kCommandAttempts = 30;
// Of each wait. Later faults would hide a stall, because each one makes `pull` begin again.
constexpr Duration kFaultsWithin = 20s;

bool has_local_names(uint64_t seed) {
  return seed % 8 != 0 && seed % 8 != 7;
}

SimClusterOptions options_of_site(uint64_t seed, const WorkloadOptions& options) {
  SimClusterOptions cluster = cluster_for_faults(seed, options);
  cluster.server.store.watched = false;
  cluster.mounts = 2;
  cluster.client.names_local = has_local_names(seed);
  cluster.client.clone_min_bytes = 1;
  if (seed % 3 != 0) cluster.server.store.inline_limit_bytes = 2 * kBlockSizeBytes;  // only the value log has rot
  return cluster;
}

FaultOptions faults_of_site(uint64_t seed, uint32_t kinds) {
  kinds &= ~kPassingTrouble;  // this run does not end a master immediately after a fatal error
  return {.seed = seed, .kinds = kinds, .rough = (kinds & kRough) != 0 && seed % 4 == 3, .local_names = true};
}

// A site with its users and its faults. The writer also tries to change a mirror.
struct BusySite : SimSite {
  BusySite(Simulator& simulator, const std::string& name, uint64_t site_seed, const WorkloadOptions& options,
           FaultedRun& run)
      : SimSite(simulator, name, options_of_site(site_seed, options)),
        seed(site_seed),
        random(make_seeded_random(site_seed ^ 0x517e)),
        faults(*this, *random, run, faults_of_site(site_seed, options.faults)) {}
  const uint64_t seed;
  std::unique_ptr<Random> random;
  SiteFaults faults;
  std::optional<ColdUser> cold;
  uint32_t steps_left = 0;
  std::weak_ptr<TreeChanger> writer;  // expires when it has no steps left, or its mount dies
};

class MirrorRun final : private FaultedRun {
 public:
  MirrorRun(uint64_t seed, const WorkloadOptions& options)
      : options_(options),
        seed_(seed),
        random_(make_seeded_random(seed)),
        simulator_(seed, options_of_site(seed, options).simulator),
        one_(simulator_, "a", seed, options, *this),
        other_(simulator_, "b", random_->next_u64(), options, *this) {}

  RunResult run() {
    prepare(one_);
    prepare(other_);
    for (int left = random_->chance(1, 4) ? 2 : 1; left > 0 && ok(); --left) {
      follow(2);
      const uint64_t kind = random_->below(5);
      if (kind == 0) revert_back_and_forth();
      if (kind == 1 || kind == 2) switch_over();
      if (kind > 2) fail_over_and_back();
    }
    follow(1);
    end_faults();
    catch_up();
    check_masters(one_);
    check_masters(other_);
    result_.masters = one_.cluster().wanted_masters().size();
    result_.trace_hash = simulator_.trace_hash();
    result_.events = simulator_.events();
    result_.simulated = simulator_.now().time_since_epoch() - 1000s;
    return result_;
  }

 private:
  bool ok() const { return result_.failure.empty(); }
  void fail(const std::string& why) override {
    if (ok()) result_.failure = why;
  }
  template <class T>
  T must(const std::string& what, Result<T> result) {
    if (!result) fail(what + ": " + result.error().message());
    if constexpr (!std::is_void_v<T>) return result ? std::move(*result) : T();
  }
  void tell(const std::string& line) override {
    if (options_.story)
      options_.story(
          fmt::format("{:.3f} {}", simulator_.now().time_since_epoch() / std::chrono::duration<double>(1), line));
  }
  void note(const std::string& what) {
    tell(what);
    ++result_.counts[what];
  }
  SiteInfo info_of(BusySite& site) { return must("asking the masters of " + site.name(), site.info()); }
  TreePicture picture(BusySite& site, InodeId directory) {
    return ok() ? must("reading a tree at " + site.name(), site.picture(directory)) : TreePicture();
  }
  TreePicture picture(BusySite& site, const StateId& id) {
    const SiteInfo info = info_of(site);
    const MirrorState* state = info.with_id(id);
    if (state == nullptr) fail(fmt::format("{} has lost the state with the epoch {}", site.name(), id.epoch));
    return picture(site, state != nullptr ? state->top : InodeId());
  }
  void compare(const std::string& what, const TreePicture& found, const TreePicture& expected) {
    if (found != expected) fail(what + ": " + first_difference(found, expected));
    note("compared " + what);
  }

  void prepare(BusySite& site) {
    must("starting " + site.name(), site.start());
    if (ok() && site.seed % 5 == 0)
      must("a trash", site.observe(change_trees(site.observer(), site.top(), SetTreeOp{.trash_ms = 3'600'000})));
    if (!ok() || !codes_chunks(site.seed)) return;
    ColdUser& cold = site.cold.emplace(site.cluster());
    must("a cold goal", cold.set_cold_goal(site.top(), kFourPlusTwo.number));
    cold.change_goals(site.seed);
  }

  // ---------------------------------------------------------------- what goes on all the time

  Task<void> write(BusySite* site, std::shared_ptr<TreeChanger> writer) {
    while (site->steps_left > 0) {
      --site->steps_left;
      const std::string done = co_await writer->step();
      tell(site->name() + " " + done);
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

  // Short steps let faults meet the few milliseconds of a fast round.
  void take_step() {
    start_writer(one_);
    start_writer(other_);
    if (pull_ && !mirror_->pull_node().running()) start_pull();
    simulator_.run_for(1ms * random_->below(random_->chance(1, 2) ? 20 : 300));
    if (!unchecked_.empty()) check_round();
  }

  bool run_for(Duration duration) override {
    for (const TimePoint end = simulator_.now() + duration; ok() && simulator_.now() < end;)
      take_step();
    return ok();
  }
  void add_work() override { source_->steps_left += options_.operations / 10; }
  void client_died(const SimNode& /*node*/) override {}

  void live_until(const std::string& what, const std::function<bool()>& condition) {
    const TimePoint began = simulator_.now();
    while (ok() && !condition()) {
      const Duration waited = simulator_.now() - began;
      if (waited > SimSite::kWaitMax) fail(what + " does not come; the last error of pull: " + last_error_);
      take_step();
      if (has_faults_ && waited < kFaultsWithin && random_->chance(1, 8))
        (random_->chance(1, 2) ? one_ : other_).faults.begin_one();
    }
  }

  // Like an administrator, it repeats the command until that has succeeded, or `is_done`.
  void repeat(BusySite& site, const std::string& what, const std::function<SimSite::Command(const SiteInfo&)>& command,
              const std::function<bool(const SiteInfo&)>& is_done) {
    for (int attempt = 1; ok(); ++attempt) {
      const SiteInfo info = info_of(site);
      if (!ok() || is_done(info)) return;
      tell(what + " at " + site.name());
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
        (void)site.observe(remove_files(site.observer(), site.outside()));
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

  // No state: to the empty directory. Does nothing once `is_pointless`.
  void revert_site(BusySite& site, const StateId& id, const std::function<bool(const SiteInfo&)>& is_pointless = {}) {
    const auto command = [&](const SiteInfo& info) -> SimSite::Command {
      const MirrorState* state = info.with_id(id);
      if (id && state == nullptr) fail("the state for a revert is lost");
      return [name = state != nullptr ? state->name : ""](Site& opened) { return outcome_of(revert(opened, name)); };
    };
    repeat(site, "revert", command, [&](const SiteInfo& info) { return is_pointless && is_pointless(info); });
  }

  void revert_back_and_forth() {
    stop_pull();
    const SiteInfo before = info_of(*mirror_);
    if (!ok() || before.base() == nullptr) return;
    const auto [older, expected] = received_[random_->below(received_.size())];
    const StateId newest = before.base()->id;
    // The masters may still finish a round of the killed `pull`, which lets old states expire. Found by seed 62302431.
    const auto has_expired = [&](const SiteInfo& info) {
      return info.with_id(older) == nullptr && info.base() != nullptr && info.base()->id != newest;
    };
    if (before.with_id(older) != nullptr) {
      revert_site(*mirror_, older, has_expired);
      if (!has_expired(info_of(*mirror_))) compare("a revert", picture(*mirror_, mirror_->top()), expected);
    }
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

  void end_faults() {
    has_faults_ = false;
    for (BusySite* site : {&one_, &other_}) {
      if (ok()) site->faults.of_cluster().finish();
      if (ok()) site->faults.of_cluster().recover();
      for (const auto& [name, count] : site->faults.counts()) {
        result_.counts["fault: " + name] += count;
        result_.faults += count;
      }
    }
  }

  // One round may be complete, and the next one may have its state from before the writer's end.
  void catch_up() {
    stop_writer(*source_);
    TreePicture mirrored, live;
    for (int rounds = 0; rounds < 3 && ok() && (rounds == 0 || mirrored != live); ++rounds) {
      const size_t before = received_.size();
      live_until("a last round", [&] { return received_.size() > before; });
      if (ok()) mirrored = received_.back().second;
      live = picture(*source_, source_->top());
    }
    compare("the end", mirrored, live);
  }

  void check_masters(BusySite& site) {
    if (!site.cluster().fatal().empty()) fail(site.cluster().fatal());
    const std::string wrong = ok() ? MasterStates(site.cluster()).compare_when_caught_up() : "";
    if (!wrong.empty()) fail(wrong);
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
  bool has_faults_ = options_.faults != 0;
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
