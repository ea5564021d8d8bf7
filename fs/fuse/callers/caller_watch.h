// CallerWatch releases callers that are being killed or asked to stop while they wait for an answer, because a thread
// handles no signal before it has one. The kernel reports only a caller's first signal, and not whether it is fatal. It
// reports nothing about a program that exits, about a read that it has begun as read-ahead, or with O_DIRECT. So this
// class checks these callers in /proc until they have their answers.
//
// Event-loop thread only.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "common/runtime/task_group.h"
#include "fs/fuse/callers/caller_state.h"
#include "fs/fuse/reply.h"

namespace cairn {

class CallerWatch {
 public:
  // Reads /proc/THREAD/syscall, within a limited time.
  using SystemCall = std::function<Task<std::string>(int thread)>;
  // Starts to watch, in tasks of `tasks`.
  CallerWatch(RequestGate& gate, const CallerInfo& callers, SystemCall system_call, TaskGroup& tasks);
  CallerWatch(const CallerWatch&) = delete;
  CallerWatch& operator=(const CallerWatch&) = delete;

  // Also finds signals without an INTERRUPT. A full gate reads none, so a hard mount then looks at all callers.
  void watch_all(const FileSystem& file_system) { tasks_.spawn(look_for_signals(&file_system)); }

 private:
  Task<void> watch();
  Task<void> look_for_signals(const FileSystem* file_system);
  Task<void> look_for_stopped_transfers();
  void note_exits();
  bool must_be_let_go(const Reply& reply) const;

  RequestGate& gate_;
  const CallerInfo& callers_;
  const SystemCall system_call_;
  TaskGroup& tasks_;
  bool watching_ = false;
  // Threads whose read-ahead was just given up. The kernel then asks for the page again, in the same system call.
  std::set<int> stopped_;
  // Exiting threads that wait for a close. The kernel closes their files one after another.
  struct Exit {
    TimePoint began;
    TimePoint seen;
  };
  std::map<int, Exit> exits_;
};

}  // namespace cairn
