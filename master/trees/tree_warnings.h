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
  bool nearly_full = false;                 // even without the trash
  std::map<InodeId, std::string> failures;  // of schedules, by directory
  uint64_t log_time_ms = 0;
  uint64_t lock_max_ms = 0;
  bool has_old_server = false;  // a chunkserver up to 0.5.0 is registered
};

// A few sentences for each of: overdue schedules, exceeded soft limits, snapshots that a full cluster should delete.
std::vector<Warning> tree_warnings(const RecordReader& records, const TreeSituation& situation);

}  // namespace cairn
