// Checks whether this machine can mount Cairn well.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "fs/admin/doctor/diagnosis.h"

namespace cairn {

struct MachineFacts {
  std::string kernel;      // as from `uname -r`
  std::string missing_features;  // that the kernel has not offered to the mounts, separated by commas
  std::string fuse_error;  // why /dev/fuse cannot be opened; empty: it can
  bool lacks_fusermount = false;
  std::string request_timeout_warning;
  std::string hung_task_warning;  // only with a hard mount
  uint64_t files_max = 0;
  uint64_t memory_bytes = 0;
  std::vector<std::string> failed_units;
  std::vector<std::string> dead_mounts;
  std::vector<std::string> stopped_mounts;  // with the remedy
  std::vector<std::pair<std::string, std::string>> slow_mounts;  // with MountRecord::why_sync_names
};
// Blocking.
MachineFacts look_at_machine();
// Pure.
void check_machine(const MachineFacts& facts, Diagnosis& diagnosis);

}  // namespace cairn
