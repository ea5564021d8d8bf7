// CallerWatch releases callers that are being killed while they wait for an answer, because a thread cannot exit before
// it has one. The kernel reports only a caller's first signal, and not whether it is fatal. It reports nothing about a
// program that exits. So this class checks these callers in /proc until they have their answers.
//
// Event-loop thread only.
#pragma once

#include "common/runtime/task_group.h"
#include "fs/fuse/callers/caller_state.h"
#include "fs/fuse/reply.h"

namespace cairn {

class CallerWatch {
 public:
  // Starts to watch, in tasks of `tasks`.
  CallerWatch(RequestGate& gate, const CallerInfo& callers, TaskGroup& tasks);
  CallerWatch(const CallerWatch&) = delete;
  CallerWatch& operator=(const CallerWatch&) = delete;

 private:
  Task<void> watch();
  bool must_be_let_go(const Reply& reply) const;

  RequestGate& gate_;
  const CallerInfo& callers_;
  TaskGroup& tasks_;
  bool watching_ = false;
};

}  // namespace cairn
