#include "tests/sim/mirror/mirror_run.h"

#include <algorithm>
#include <array>

#include "tests/sim/mirror/administrator.h"
#include "tests/sim/mirror/site_masters.h"

namespace cairn::mirror {
namespace {

// One round may be complete, and the next one may have its state from before the writer's end.
constexpr int kRoundsToCatchUp = 3;
constexpr int kRoundsToEndWarnings = 10;

class MirrorRun {
 public:
  MirrorRun(uint64_t seed, const WorkloadOptions& options)
      : steps_(options.operations),
        random_(make_seeded_random(seed)),
        simulator_(seed, cluster_for_faults(seed, options).simulator),
        record_(simulator_, options) {}

  RunResult run() {
    constexpr std::array kIncidents = {
        &MirrorRun::revert_back_and_forth, &MirrorRun::switch_over,        &MirrorRun::switch_over,
        &MirrorRun::fail_over_and_back,    &MirrorRun::fail_over_and_back, &MirrorRun::forget_mirror,
        &MirrorRun::interrupt_resync,      &MirrorRun::lose_metadata,      &MirrorRun::lose_metadata};
    set_up();
    for (int left = random_->chance(1, 4) ? 2 : 1; left > 0 && record_.ok(); --left) {
      follow();
      sites_.allow_errors(uses_standby_ || sites_.third() != nullptr);
      if (record_.ok()) (this->*kIncidents.at(random_->below(kIncidents.size())))();
      resume_services();
    }
    sites_.end_faults();
    check_end();
    RunResult& result = record_.result();
    result.trace_hash = simulator_.trace_hash();
    result.events = simulator_.events();
    result.simulated = simulator_.now().time_since_epoch() - 1000s;
    return result;
  }

 private:
  PullingSite& source() { return sites_.source(); }
  PullingSite& mirror() { return sites_.mirror(); }

  // ---------------------------------------------------------------- between the incidents

  void set_up() {
    for (PullingSite& site : sites_.all())
      site.prepare();
    source().set_steps(steps_ / 2);
    if (random_->chance(1, 6)) adopt_unrelated_copy();
    sites_.start_service(mirror());
    resume_services();
  }

  // Both writers choose among the same few names.
  void adopt_unrelated_copy() {
    record_.count("an unrelated copy");
    mirror().set_steps(steps_ / 2);
    sites_.live_until("the copy", [this] { return mirror().steps_left() == 0 && !mirror().is_writing(); });
    judge_.expect_set_aside(mirror());
    administrator_.resync(mirror(), true);
  }

  void expect_round(PullingSite& site) {
    if (sites_.wait_for_round(site)) return;
    record_.must("pull at " + site.name() + " has ended", site.service->value_or(Result<void>()));
    record_.fail("pull at " + site.name() + " has ended without an error");
  }

  // Only the third site may have a state that its source has given up.
  void resume_services() {
    source().set_steps(std::max(source().steps_left(), steps_ / 3));
    if (!mirror().service) sites_.start_service(mirror());
    expect_round(mirror());
    if (sites_.third() != nullptr) administrator_.make_follow(*sites_.third());
    for (PullingSite* site : {&source(), &mirror()}) {
      if (uses_standby_ && !(site->service && site->stands_by)) sites_.start_service(*site, true);
    }
    if (has_lost_states_) wait_for_no_warning();
    sites_.allow_errors(false);
  }

  // Ends at a random point of a round, while the writer is at work.
  void follow() {
    source().set_steps(source().steps_left() + steps_ / 3);
    mirror().set_steps(3);
    expect_round(mirror());
    sites_.live_until("the writer's last step", [this] { return source().steps_left() == 0; });
    source().set_steps(steps_ / 4);
    sites_.live_for(some_time(*random_, 1500ms));
    sites_.stop_writer(mirror());
  }

  // ---------------------------------------------------------------- the incidents

  void revert_back_and_forth() {
    RunningSites::stop_service(mirror());
    const SiteInfo before = mirror().read_info();
    if (before.base() == nullptr) return;
    const std::vector<StateId>& received = judge_.received(mirror());
    const StateId older = received[random_->below(received.size())];
    const StateId newest = before.base()->id;
    const auto revert_to = [this](const StateId& id) {
      const auto has_expired = [&](const SiteInfo& info) {
        return info.with_id(id) == nullptr && !sites_.keeps_history();
      };
      administrator_.revert(mirror(), id, has_expired);
      if (has_expired(mirror().read_info())) return false;
      const TreePicture reverted = mirror().read_tree();
      judge_.compare("a revert", reverted, judge_.original(source(), id));
      return true;
    };
    revert_to(older);
    if (random_->chance(2, 3) && revert_to(newest)) return;
    administrator_.revert(mirror(), {});
    if (mirror().read_tree().size() != 1) record_.fail("the mirror is not empty");
  }

  void switch_over() {
    sites_.allow_errors(true);  // a round that begins during the demotion is refused and repeated. Found by seed 1050
    administrator_.demote(source());
    const TreePicture last = source().read_tree();
    administrator_.promote(mirror(), false);
    judge_.compare("a switchover", mirror().read_tree(), last);
    sites_.swap_roles();
  }

  void fail_over() {
    const std::string former_source = source().read_info().name;
    source().set_reachable(random_->chance(1, 2));
    administrator_.promote(mirror(), true);
    source().set_reachable(true);
    const SiteInfo promoted = mirror().read_info();
    const MirrorPin* pin = promoted.pin_of(former_source);
    const MirrorState* common = pin != nullptr ? promoted.with_epoch(pin->confirmed) : nullptr;
    if (common == nullptr) return record_.fail("the promoted mirror keeps no state for its former source");
    const TreePicture& expected = judge_.original(has_lost_states_ ? mirror() : source(), common->id);
    judge_.compare("a failover", mirror().read_tree(), expected);
    sites_.swap_roles();
    source().set_steps(10);
  }

  void fail_over_and_back() {
    fail_over();
    if (has_lost_states_ || random_->chance(2, 3)) return administrator_.fail_back(mirror(), !has_lost_states_);
    record_.count("a failback by single commands");
    RunningSites::stop_service(mirror());
    administrator_.demote(mirror());
    if (!administrator_.try_to_pull(mirror()).contains("'cairn mirror revert "))
      record_.fail("a mirror with changes of its own was not told to revert");
    administrator_.make_follow(mirror());
  }

  void forget_mirror() {
    PullingSite& site = sites_.third() != nullptr && random_->chance(1, 3) ? *sites_.third() : mirror();
    record_.count("a forgotten mirror");
    RunningSites::stop_service(site);
    administrator_.forget(site, random_->chance(1, 2));
    has_lost_states_ = true;
    source().set_steps(steps_ / 3);
    if (random_->chance(1, 4)) return fail_over_and_back();
    administrator_.make_follow(site);
  }

  // The resync meets the writer's changes, and often half of a round.
  void interrupt_resync() {
    RunningSites::stop_service(mirror());
    source().set_steps(steps_ / 2);
    administrator_.resync(mirror());
    judge_.expect_set_aside(mirror());
    sites_.live_until("the writer's last step", [this] { return source().steps_left() == 0; });
    sites_.start_service(mirror(), uses_standby_);
    sites_.live_until("the start of the resync", [this] {
      const SiteInfo info = mirror().read_info();
      return info.phase() != MirrorPhase::kResyncing || info.mirror->round->target;
    });
    simulator_.run_for(some_time(*random_, random_->chance(1, 2) ? 200ms : 1000ms));
    if (mirror().read_info().phase() == MirrorPhase::kResyncing) record_.count("an interrupted resync");
    const uint64_t kind = random_->below(4);
    if (kind == 0) SimSite::kill(mirror().pull_node());
    if (kind == 1) administrator_.resync(mirror());
    if (kind > 1) fail_over_and_back();
  }

  void let_dump_age() {
    const uint64_t kind = random_->below(4);
    if (kind == 0) return sites_.live_for(some_time(*random_, 1s));
    if (kind == 1) {
      switch_over();
      return resume_services();
    }
    follow();
    if (kind == 2) sites_.live_for(5s);  // until chunks are deleted
  }

  void lose_metadata() {
    PullingSite& site = random_->chance(1, 2) ? source() : mirror();
    site.faults().end_those_of_cluster();
    const std::string dump = record_.must("a dump", dump_metadata(site));
    record_.tell("a dump of " + site.name());
    let_dump_age();
    record_.count(&site == &source() ? "a recovery of the source" : "a recovery of the mirror");
    std::ranges::for_each(sites_.all(), RunningSites::stop_service);
    site.recover(dump);
    judge_.received(site).clear();
    has_lost_states_ = true;
    sites_.allow_errors(true);
    if (&site == &source() && prefers_mirror()) fail_over();
    if (mirror().read_info().mirror) return administrator_.make_follow(mirror());
    administrator_.fail_back(mirror(), false);
  }

  // After a recovery of the source.
  bool prefers_mirror() {
    if (source().read_info().mirror || !lost_files(source().read_tree()).empty()) return true;
    const std::string refusal = administrator_.try_to_pull(mirror());
    if (refusal.empty()) return false;
    if (!refusal.contains("'cairn mirror promote ")) record_.fail("the advice drops the newer data: " + refusal);
    return random_->chance(1, 2);
  }

  // ---------------------------------------------------------------- the end

  // `problem` must return an empty text after at most this many rounds of the site.
  void expect_within(int rounds, PullingSite& site, const std::function<std::string()>& problem) {
    for (; record_.ok(); expect_round(site)) {
      const std::string text = problem();
      if (text.empty()) return;
      if (rounds-- == 0) record_.fail(text);
    }
  }

  void wait_for_no_warning() {
    for (PullingSite& site : sites_.all()) {
      const auto pulls_from_it = [&](const PullingSite& other) { return other.from == &site && &other != &source(); };
      const auto mirrors = static_cast<size_t>(std::ranges::count_if(sites_.all(), pulls_from_it));
      PullingSite& last = sites_.third() != nullptr ? *sites_.third() : mirror();
      expect_within(kRoundsToEndWarnings, last, [&] { return judge_.warning_at(site, mirrors); });
    }
    has_lost_states_ = false;
  }

  void catch_up(PullingSite& site) {
    expect_within(kRoundsToCatchUp, site, [&] {
      const TreePicture& newest = judge_.original(site, judge_.received(site).back());
      const std::string difference = first_difference(newest, source().read_tree());
      return difference.empty() ? "" : "the end at " + site.name() + ": " + difference;
    });
    record_.count("compared the end");
    if (sites_.carries_settings())
      expect_within(kRoundsToCatchUp, site, [&] { return judge_.difference_of_settings(site, source()); });
  }

  void check_end() {
    sites_.stop_writer(source());
    catch_up(mirror());
    if (sites_.third() != nullptr) catch_up(*sites_.third());
    wait_for_no_warning();
    std::ranges::for_each(sites_.all(), RunningSites::stop_service);
    judge_.check_set_aside();
    for (PullingSite& site : sites_.all()) {
      if (sites_.keeps_history()) judge_.check_history(site);
      site.finish();
    }
  }

  const uint32_t steps_;
  std::unique_ptr<Random> random_;
  const bool uses_standby_ = random_->chance(1, 3);
  bool has_lost_states_ = false;  // by `forget` or a recovery, in the present incident
  Simulator simulator_;
  RunRecord record_;
  MirrorJudge judge_{record_};
  RunningSites sites_{simulator_, *random_, record_, judge_};
  Administrator administrator_{sites_, record_, judge_};
};

}  // namespace

RunResult run_mirror_seed(uint64_t seed, const WorkloadOptions& options) {
  return MirrorRun(seed, options).run();
}

}  // namespace cairn::mirror
