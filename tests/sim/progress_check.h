// ProgressCheck watches the calls of a simulated cluster that wait for a file's exclusive lease. While the servers
// work, each must go on within a number of grants of that lease which is proportional to the number of mounts. Waits
// for a program's lock do not count. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "tests/support/sim_cluster.h"

namespace cairn {

class ProgressCheck {
 public:
  // A call can miss one round while its request is under way, and need a grant for its checks before that for its data.
  static constexpr uint64_t kGrantsPerMountMax = 3;

  explicit ProgressCheck(SimCluster& cluster) : cluster_(cluster) {}

  // Call this after each event. `is_calm`: no fault delays a mount. Returns the violation; empty: there is none.
  std::string check(bool is_calm = true);
  uint64_t grants(InodeId file) { return grants_[file]; }  // to all mounts

 private:
  struct Writer {
    uint64_t grants = 0;                  // to this mount
    uint64_t generation = 0;              // changes with each write
    std::optional<uint64_t> waits_since;  // in grants to all mounts
  };

  SimCluster& cluster_;
  std::map<std::pair<size_t, InodeId>, Writer> writers_;  // by mount and file
  std::map<InodeId, uint64_t> grants_;
};

}  // namespace cairn
