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

  // For a hard mount: also finds killed callers without an INTERRUPT. The kernel sends none for O_DIRECT, and a full
  // gate reads none.
  void watch_all(const FileSystem& file_system) { tasks_.spawn(look_for_signals(&file_system)); }

 private:
  Task<void> watch();
  Task<void> look_for_signals(const FileSystem* file_system);
  bool must_be_let_go(const Reply& reply) const;

  RequestGate& gate_;
  const CallerInfo& callers_;
  TaskGroup& tasks_;
  bool watching_ = false;
};

}  // namespace cairn
