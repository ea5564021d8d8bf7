// Administrator runs the commands of `cairn mirror` while the sites keep running. It repeats a command that a fault has
// interrupted, and follows the advice of refusals, which it finds in their texts.
//
// One thread. Its functions run the simulation, and report to the RunRecord.
#pragma once

#include <functional>
#include <string>

#include "tests/sim/mirror/running_sites.h"

namespace cairn::mirror {

class Administrator {
 public:
  using IsDone = std::function<bool(const SiteInfo&)>;

  Administrator(RunningSites& sites, RunRecord& record, MirrorJudge& judge)
      : sites_(sites), record_(record), judge_(judge) {}

  void demote(PullingSite& site);
  void promote(PullingSite& site, bool force);
  // No state: to the empty directory. Does nothing once `is_pointless`.
  void revert(PullingSite& site, const StateId& id, const IsDone& is_pointless = {});
  void resync(PullingSite& site, bool adopt = false);
  void forget(PullingSite& mirror, bool force);
  // `is_ordinary`: no refusal may ask for --force or --resync.
  void fail_back(PullingSite& site, bool is_ordinary);

  // Starts `pull`, and waits for a round. Returns the refusal; empty: the service follows its source.
  std::string try_to_pull(PullingSite& site);
  // The same, but gives up the mirror's own states, as each refusal advises.
  void make_follow(PullingSite& site);

 private:
  struct Job {
    std::string name;
    std::function<SimSite::Outcome(const SiteInfo&)> begin;
    IsDone is_done;                            // although the command has failed; may be empty
    std::function<bool(const Error&)> remedy;  // false: it knows none; may be empty
  };
  void repeat(PullingSite& site, const Job& job);
  bool remove_outside_links(PullingSite& site, const Error& refusal);

  RunningSites& sites_;
  RunRecord& record_;
  MirrorJudge& judge_;
};

}  // namespace cairn::mirror
