// MirrorJudge checks the promises of docs/mirror.md: each state equals the source's, nothing that was set aside or is
// to be kept gets lost, and no warning outlasts its cause.
//
// One thread. Its functions run the simulation, and report to the RunRecord.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/mirror/busy_site.h"

namespace cairn::mirror {

class MirrorJudge {
 public:
  explicit MirrorJudge(RunRecord& record) : record_(record) {}

  void compare(const std::string& what, const TreePicture& found, const TreePicture& expected);
  // Reads each state only once, so the site may have deleted it since.
  const TreePicture& original(BusySite& site, const StateId& id);

  // The source must still have the state. `keep`: the rules that the mirror's masters must have stored.
  void check_round(BusySite& mirror, BusySite& source, const std::string& snapshot, const std::vector<KeepRule>& keep);
  // The intact states of the checked rounds, oldest first. Clear them when the site loses its metadata.
  std::vector<StateId>& received(const BusySite& site) { return received_[site.name()]; }
  void check_history(BusySite& site);

  // The next command must set the site's content aside; of a mirror, its newest state. The writer must have ended.
  void expect_set_aside(BusySite& site);
  void check_set_aside();

  // These return an empty text if all is well. `mirrors`: the number of sites that pull from this one.
  std::string warning_at(BusySite& site, size_t mirrors);
  std::string difference_of_settings(BusySite& mirror, BusySite& source);

 private:
  struct SetAside {
    BusySite* site = nullptr;
    uint64_t first_epoch = 0;  // of the snapshots that may keep it
    TreePicture content;
  };
  MirrorState take_snapshot(BusySite& site);
  TreePicture settings_at(BusySite& site);

  RunRecord& record_;
  std::map<std::tuple<ClusterId, uint64_t, int64_t>, TreePicture> originals_;  // by StateId
  std::map<std::string, std::vector<StateId>> received_;
  std::vector<SetAside> set_aside_;
};

}  // namespace cairn::mirror
