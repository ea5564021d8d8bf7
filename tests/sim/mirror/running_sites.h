// RunningSites keeps everything going that needs no administrator: writers, faults, and the services that pull. The
// judge sees each round. Sites a and b pull from each other. Some seeds have a site c, which always pulls from the same
// one of them: their roles make it a second mirror, or the end of a chain.
//
// One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/mirror/mirror_judge.h"

namespace cairn::mirror {

// A site with its service.
struct PullingSite : BusySite {
  using BusySite::BusySite;
  PullingSite* from = nullptr;
  Outcome service;  // null: none is to run
  bool stands_by = false;
  std::deque<std::string> unchecked;  // snapshots of the last rounds

  bool service_has_ended() const { return service && service->has_value(); }
};

class RunningSites final : private FaultedRun {
 public:
  RunningSites(Simulator& simulator, Random& random, RunRecord& record, MirrorJudge& judge);

  std::deque<PullingSite>& all() { return sites_; }
  PullingSite& source() { return *source_; }
  PullingSite& mirror() { return *source_->from; }
  PullingSite* third() { return sites_.size() > 2 ? &sites_.back() : nullptr; }
  void swap_roles() { source_ = source_->from; }

  // The same at all sites.
  bool keeps_history() const { return keeps_history_; }
  bool carries_settings() const { return carries_settings_; }
  // `node`: the one that pulls.
  PullOptions pull_options(PullingSite& site, SimNode& node);
  // A service that a fault kills is started again.
  void start_service(PullingSite& site, bool stands_by = false);
  static void stop_service(PullingSite& site);
  // Otherwise an error of a service fails a run without faults.
  void allow_errors(bool allowed) { allows_errors_ = allowed; }

  // These run the simulation.
  void live_until(const std::string& what, const std::function<bool()>& condition);
  void live_for(Duration time);
  // False: the service has ended first.
  bool wait_for_round(PullingSite& site);
  void stop_writer(BusySite& site);
  void end_faults();

 private:
  std::vector<KeepRule> keep_rules() const;
  void take_step();

  void tell(const std::string& line) override { record_.tell(line); }
  void fail(const std::string& reason) override { record_.fail(reason); }
  bool run_for(Duration duration) override;
  void add_work() override { source_->set_steps(source_->steps_left() + record_.options().operations / 10); }
  void client_died(const SimNode& /*node*/) override {}

  Simulator& simulator_;
  Random& random_;
  RunRecord& record_;
  MirrorJudge& judge_;
  const bool has_slow_link_ = random_.chance(1, 2);  // gives rounds checkpoints, and time for faults
  const bool keeps_history_ = random_.chance(1, 2);
  const bool carries_settings_ = random_.chance(1, 2);
  bool has_faults_ = record_.options().faults != 0;
  bool allows_errors_ = false;
  std::string last_error_;
  std::deque<PullingSite> sites_;
  PullingSite* source_ = nullptr;
};

}  // namespace cairn::mirror
