// BusySite is a site of `cairn_sim --mirror` with its users and its faults. Its writer also tries to change a mirror.
//
// One thread. Errors go to the RunRecord.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "tests/sim/cold_user.h"
#include "tests/sim/mirror/run_record.h"
#include "tests/sim/mirror/site_faults.h"
#include "tests/sim/mirror/tree_changer.h"

namespace cairn::mirror {

class BusySite : public SimSite {
 public:
  BusySite(Simulator& simulator, const std::string& name, uint64_t seed, RunRecord& record, FaultedRun& run);
  void prepare();

  SiteInfo read_info() { return record_.ok() ? record_.must("asking the masters of " + name(), info()) : SiteInfo(); }
  TreePicture read_tree(InodeId directory);
  TreePicture read_tree() { return read_tree(top()); }

  // ---- the writer
  uint32_t steps_left() const { return steps_left_; }
  void set_steps(uint32_t steps) { steps_left_ = steps; }
  // Starts it if it has steps left. It ends after them, or with its mount.
  void tend_writer();
  bool is_writing() const { return !writer_.expired(); }

  // ---- faults
  SiteFaults& faults() { return faults_; }
  // Loses all masters, and imports this dump. The cluster's faults must have ended.
  void recover(const std::string& dump);
  bool was_recovered() const { return was_recovered_; }
  // At the end of a run: compares the masters' states, and counts the faults.
  void finish();

 private:
  Task<void> write(std::shared_ptr<TreeChanger> writer);

  const uint64_t seed_;
  RunRecord& record_;
  std::unique_ptr<Random> random_;
  SiteFaults faults_;
  std::optional<ColdUser> cold_;
  uint32_t steps_left_ = 0;
  std::weak_ptr<TreeChanger> writer_;
  bool was_recovered_ = false;
  uint64_t lost_chunks_ = 0;  // by recoveries; old snapshots and /outside still refer to them
};

// The seed of a site with one master, three chunkservers and no coded chunks. It takes a fraction of the time of
// others.
uint64_t seed_of_small_site(Random& random);

}  // namespace cairn::mirror
