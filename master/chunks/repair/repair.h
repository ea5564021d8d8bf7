// Repair gives chunks the copies that they should have, in the right places (master/placement/repair_plan decides), and
// completes pending version bumps. The most urgent chunks come first. All servers work in parallel, each as much as its
// clients tolerate.
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "common/runtime/task_group.h"
#include "master/chunks/repair/repair_steps.h"
#include "master/chunks/repair/repair_survey.h"

namespace cairn {

class Repair {
 public:
  Repair(ChunkRoom& room, Raises& raises, RepairSteps& steps)
      : room_(room),
        raises_(raises),
        steps_(steps),
        survey_(room, queue_,
                [this] {
                  found_ = true;
                  room_.repaired.notify_all();
                }),
        tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start();

  // True if chunks lack copies: rebalancing must not delay their repair.
  bool is_short() const { return queue_.waiting(RepairNeed::kLastCopy) + queue_.waiting(RepairNeed::kCopies) > 0; }
  RepairStatus status() const;
  std::optional<uint64_t> chunks_on(ServerId server) const { return survey_.chunks_on(server); }
  void goals_change() { survey_.goals_change(); }
  void look_for_misplaced() { survey_.look_for_misplaced(); }

 private:
  Task<void> run();
  // How many steps may begin now.
  size_t free_steps() const;
  // Plans and begins steps for the most urgent chunks. False if another pass would be in vain now.
  Task<bool> begin_some(size_t steps);
  Task<void> finish_pending(ChunkId chunk);

  ChunkRoom& room_;
  Raises& raises_;
  RepairSteps& steps_;
  RepairQueue queue_;
  RepairSurvey survey_;
  bool found_ = false;  // the survey has found work since the last pass
  TaskGroup tasks_;
};

}  // namespace cairn
