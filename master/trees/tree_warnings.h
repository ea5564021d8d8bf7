// What `cairn status` reports about trash, snapshots and quotas.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "master/namespace/record_reader.h"

namespace cairn {

struct TreeSituation {
  int64_t now = 0;                          // nanoseconds since 1970
  bool nearly_full = false;
  uint64_t free_bytes = 0;   // for data with the default goal
  uint64_t trash_bytes = 0;  // in the same measure
  bool trash_purged_early = false;
  std::map<InodeId, std::string> failures;  // of schedules, by directory
  uint64_t log_time_ms = 0;
  uint64_t lock_max_ms = 0;

  // Whether freeing so much per copy would help. No warning advises deleting data for less.
  bool is_worth_freeing(uint64_t bytes) const { return nearly_full && bytes > free_bytes / 100; }
};

// A few sentences for each of: overdue schedules, exceeded soft limits, and old data in a nearly full cluster. The
// last ones are ordered by the harm of their advice: the trash, unlocked snapshots, locked ones.
std::vector<Warning> tree_warnings(const RecordReader& records, const TreeSituation& situation);

}  // namespace cairn
