// RepairSteps carries out what repair and rebalancing have planned (master/placement/repair_plan.h): it orders the
// copy, then logs the new set of replicas. Each step is a compare-and-swap on the chunk's version, so an outdated step
// does no harm. A chunk that shares blocks with others may get another target, and take them along (families.h).
//
// Event-loop thread only.
#pragma once

#include <functional>

#include "common/runtime/task_group.h"
#include "master/chunks/garbage.h"
#include "master/chunks/repair/copy_rate.h"
#include "master/chunks/repair/families.h"
#include "master/chunks/writing/raises.h"
#include "master/placement/repair_plan.h"

namespace cairn {

class RepairSteps {
 public:
  RepairSteps(ChunkRoom& room, Raises& raises, Garbage& garbage)
      : room_(room), raises_(raises), garbage_(garbage), families_(room), tasks_(room.make_tasks()) {}
  // `ended` (may be empty) is called at the end, with false if the step has failed.
  void begin(RepairStep step, std::function<void(bool done)> ended = nullptr);
  // The number of steps under way.
  size_t running() const { return running_; }
  CopyRate& rate() { return rate_; }

 private:
  Task<void> run(RepairStep step, std::function<void(bool)> ended);
  // Carries out the step, and notes its result. False if it has failed.
  Task<bool> carry_out(RepairStep step);
  // Moves the relatives of a chunk that has just moved.
  Task<void> take_along(RepairStep moved, std::vector<ChunkId> relatives);
  Task<Result<void>> copy(RepairStep step);
  Task<Result<void>> drop(RepairStep step);
  Task<Result<void>> join(RepairStep step);
  void count(const RepairStep& step, bool begins);
  // Bytes per second for one copy: a share of what the slower of the two servers tolerates. 0: no limit.
  uint64_t pace_of(const RepairStep& step) const;

  ChunkRoom& room_;
  Raises& raises_;
  Garbage& garbage_;
  Families families_;
  size_t running_ = 0;
  CopyRate rate_;
  TaskGroup tasks_;
};

}  // namespace cairn
