#include "tests/sim/mirror/running_sites.h"

#include <utility>

#include "tests/sim/sleep_on.h"

namespace cairn::mirror {
namespace {

// Of each wait. Later faults would hide a stall, because each one makes `pull` begin again.
constexpr Duration kFaultsWithin = 10s;
constexpr Duration kStallAfter = 240s;
constexpr uint64_t kWholeHistoryMs = 5ULL * 3600 * 1000;  // clocks jump by up to an hour

// Holds `pull` back, so that the source keeps the state.
Task<void> wait_for_check(PullingSite* site, SimNode* node, std::string snapshot) {
  site->unchecked.push_back(std::move(snapshot));
  while (!site->unchecked.empty())
    co_await sleep_on(*node, 50ms);
}

}  // namespace

RunningSites::RunningSites(Simulator& simulator, Random& random, RunRecord& record, MirrorJudge& judge)
    : simulator_(simulator), random_(random), record_(record), judge_(judge) {
  FaultedRun& run = *this;
  for (const char* name : {"a", "b"})
    sites_.emplace_back(simulator, name, random.chance(1, 4) ? random.next_u64() : seed_of_small_site(random), record,
                        run);
  source_ = sites_[1].from = &sites_[0];
  source_->from = &sites_[1];
  if (!random.chance(1, 5)) return;
  PullingSite& third = sites_.emplace_back(simulator, "c", seed_of_small_site(random), record, run);
  third.from = &sites_[random.below(2)];
  record.count("a third site");
}

std::vector<KeepRule> RunningSites::keep_rules() const {
  return {{.for_ms = keeps_history_ ? kWholeHistoryMs : 1000, .every_ms = 1}};
}

PullOptions RunningSites::pull_options(PullingSite& site, SimNode& node) {
  PullOptions options{.every_ms = 1000, .bytes_per_second = has_slow_link_ ? 8 * kKiB : 0};
  if (judge_.received(site).empty() || random_.chance(1, 4)) options.keep = keep_rules();
  options.with_settings = carries_settings_;
  options.received = [&site, &node](std::string snapshot, uint64_t /*bytes*/) {
    return wait_for_check(&site, &node, std::move(snapshot));
  };
  options.failed = [this, &site](const std::string& reason) {
    last_error_ = "pull at " + site.name() + ": " + reason;
    record_.tell(last_error_);
    ++record_.result().errors;
    if (record_.options().faults == 0 && !allows_errors_) record_.fail(last_error_);
  };
  return options;
}

void RunningSites::start_service(PullingSite& site, bool stands_by) {
  PullOptions options = pull_options(site, site.pull_node());
  site.stands_by = stands_by;
  site.service = stands_by ? site.begin_standby(*site.from, options) : site.begin_pull(*site.from, options);
}

void RunningSites::stop_service(PullingSite& site) {
  SimSite::kill(site.pull_node());
  site.service.reset();
  site.unchecked.clear();
}

// Short steps let faults meet the few milliseconds of a fast round.
void RunningSites::take_step() {
  for (PullingSite& site : sites_) {
    site.tend_writer();
    if (site.service && !site.pull_node().running()) start_service(site, site.stands_by);
  }
  simulator_.run_for(1ms * random_.below(random_.chance(1, 2) ? 20 : 300));
  for (PullingSite& site : sites_) {
    for (; !site.unchecked.empty(); site.unchecked.pop_front())
      judge_.check_round(site, *site.from, site.unchecked.front(), keep_rules());
  }
}

bool RunningSites::run_for(Duration duration) {
  for (const TimePoint end = simulator_.now() + duration; record_.ok() && simulator_.now() < end;)
    take_step();
  return record_.ok();
}

void RunningSites::live_until(const std::string& what, const std::function<bool()>& condition) {
  const TimePoint began = simulator_.now();
  while (record_.ok() && !condition()) {
    const Duration waited = simulator_.now() - began;
    if (waited > kStallAfter) fail(what + " does not come; the last error: " + last_error_);
    take_step();
    if (has_faults_ && waited < kFaultsWithin && random_.chance(1, 8))
      sites_[random_.below(sites_.size())].faults().begin_one();
  }
}

void RunningSites::live_for(Duration time) {
  const TimePoint end = simulator_.now() + time;
  live_until("some time", [&] { return simulator_.now() >= end; });
}

bool RunningSites::wait_for_round(PullingSite& site) {
  const size_t before = judge_.received(site).size();
  live_until("a round at " + site.name(),
             [&] { return site.service_has_ended() || judge_.received(site).size() > before; });
  return !site.service_has_ended();
}

void RunningSites::stop_writer(BusySite& site) {
  site.set_steps(0);
  live_until("the writer's end", [&site] { return !site.is_writing(); });
}

void RunningSites::end_faults() {
  has_faults_ = false;
  for (PullingSite& site : sites_) {
    if (record_.ok()) site.faults().end_those_of_cluster();
  }
}

}  // namespace cairn::mirror
