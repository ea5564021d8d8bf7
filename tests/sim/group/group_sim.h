// Simulates a group of three or five masters with random faults from a seed: crashes with and without loss of unsynced
// data, pauses, partitions, lost, duplicated and reordered messages, wrong clocks, checkpoints, restored disks, and
// changes of the group. At the end, all faults are repaired, and the history is checked.
#pragma once

#include <cstdint>
#include <string>

#include "common/runtime/clock.h"

namespace cairn {

struct GroupOptions {
  size_t masters = 3;
  uint32_t faults = 25;
  bool story = false;  // print each fault
};

struct GroupResult {
  std::string failure;  // empty: success
  uint64_t commands = 0;
  uint64_t reads = 0;
  uint64_t changes = 0;  // of the group
  Duration simulated{};
  uint64_t events = 0;
  uint64_t trace_hash = 0;
};

GroupResult run_group_seed(uint64_t seed, const GroupOptions& options);

}  // namespace cairn
