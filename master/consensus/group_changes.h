// GroupChanges: the leader changes who belongs to the group of masters, and who leads it. The group changes by one
// member at a time. See ReplicatedLog for the results of the functions.
//
// Loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/consensus/engine.h"
#include "master/consensus/other_masters.h"
#include "master/consensus/raft_entry.h"
#include "master/consensus/raft_steps.h"

namespace cairn {

class GroupChanges {
 public:
  // `submit` adds an entry to the log, unless leadership is being transferred.
  GroupChanges(Executor& executor, Clock& clock, RaftSteps& steps, OtherMasters& others,
               std::function<void(std::shared_ptr<RaftEntry>)> submit)
      : clock_(clock), steps_(steps), others_(others), submit_(std::move(submit)), tasks_(executor, clock) {}

  Task<Result<void>> add_member(MasterId master, std::string address, TimePoint deadline);
  Task<Result<void>> remove_member(MasterId master, TimePoint deadline);
  Task<Result<void>> transfer_leadership(MasterId to, TimePoint deadline);

  // Transfers leadership because this master's disk is nearly full or hangs, if there are other voters. Tries again for
  // a while if necessary, as long as `is_unfit`.
  void step_aside(uint64_t free_bytes, std::function<bool()> is_unfit);
  // True meanwhile: callers should retry with the next leader.
  bool is_stepping_aside() const { return stepping_aside_; }

  // All changes that are under way return kCancelled, and so do later ones.
  void ask_to_stop() { tasks_.ask_to_stop(); }
  Task<void> stop() { return tasks_.stop(); }

 private:
  Result<void> check_leading() const;
  Task<Result<void>> wait_a_moment(TimePoint deadline);
  Task<Result<void>> change_to(std::vector<GroupMember> members, TimePoint deadline);
  Task<void> try_to_step_aside(std::function<bool()> is_unfit);

  Clock& clock_;
  RaftSteps& steps_;
  OtherMasters& others_;
  const std::function<void(std::shared_ptr<RaftEntry>)> submit_;
  bool stepping_aside_ = false;
  TimePoint next_step_aside_{};
  TaskGroup tasks_;
};

}  // namespace cairn
