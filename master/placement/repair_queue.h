// RepairQueue holds the chunks that need repair, the most urgent first. Pure; event-loop thread only.
//
// Its size is limited. Chunks that do not fit are found again when the lists of chunks are next read (RepairSurvey).
#pragma once

#include <array>
#include <cstddef>
#include <deque>
#include <unordered_map>
#include <vector>

#include "common/base/ids.h"
#include "master/placement/repair_plan.h"

namespace cairn {

class RepairQueue {
 public:
  explicit RepairQueue(size_t max_of_each = 1 << 18) : max_(max_of_each) {}

  struct Entry {
    ChunkId chunk;
    RepairNeed need = RepairNeed::kMove;
  };
  // A chunk that is already waiting keeps its place, unless it has become more urgent. False if the queue is full.
  bool add(Entry entry);
  // Removes and returns the most urgent chunks.
  std::vector<Entry> take(size_t max);

  size_t waiting(RepairNeed need) const { return counts_[index(need)]; }
  size_t waiting() const { return queued_.size(); }
  // True if at least half of the space is used.
  bool is_long(RepairNeed need) const { return waiting(need) >= max_ / 2; }

 private:
  static size_t index(RepairNeed need) { return static_cast<size_t>(need); }

  size_t max_;
  std::unordered_map<ChunkId, RepairNeed> queued_;
  std::array<std::deque<ChunkId>, kRepairNeeds> order_;  // may contain chunks that are more urgent by now
  std::array<size_t, kRepairNeeds> counts_{};
};

}  // namespace cairn
