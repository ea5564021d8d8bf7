// TaskGroup owns tasks that run in the background, so that every task has an owner. Loop thread only.
//
// An object that starts tasks has a TaskGroup as its LAST member, and awaits stop() before it is destroyed. stop() asks
// all tasks to end (stop_requested() is true, and sleeps of the group return kCancelled), and waits for them. The
// destructor destroys the frames of tasks that are left. The simulator does that to crash a program, and a master to
// end its term as the leader. A real process may omit stop() only if no task uses a socket directly, and if work on
// pools owns its data.
#pragma once

#include <coroutine>
#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/executor.h"
#include "common/runtime/future.h"
#include "common/runtime/task.h"

namespace cairn {

class TaskGroup {
 public:
  TaskGroup(Executor& executor, Clock& clock);
  ~TaskGroup();
  TaskGroup(const TaskGroup&) = delete;
  TaskGroup& operator=(const TaskGroup&) = delete;

  // Starts the task now, on this thread, and returns when it first waits. Once stop() has begun, new tasks are
  // destroyed without being started.
  void spawn(Task<void> task);

  bool stop_requested() const { return stopping_; }
  // kCancelled if the group stops before `when`.
  Task<Result<void>> sleep_until(TimePoint when);
  Task<Result<void>> sleep_for(Duration duration);
  // Runs `callback` when stop() begins (or now, if it has begun), to close what a task of the group waits for.
  // Short-lived objects, such as connections, must pass the returned number to forget_on_stop(), or the list grows.
  uint64_t on_stop(std::function<void()> callback);
  void forget_on_stop(uint64_t number);

  // The first part of stop(), for callers that must end something else before they wait.
  void ask_to_stop();
  // Waits until no task is left. May be called repeatedly, but not by a task of the group: it would wait for itself.
  Task<void> stop();
  size_t size() const { return running_.size(); }

  Executor& executor() const { return executor_; }
  Clock& clock() const { return clock_; }

 private:
  struct Root;      // the coroutine that owns and runs one task, then removes itself from running_
  struct Sleeper;   // lives in the frame of sleep_until()
  // Removes a finished task. If it was the last one, returns the promises that stop() waits for.
  std::vector<Promise<void>> forget(uint64_t id);

  Executor& executor_;
  Clock& clock_;
  bool stopping_ = false;
  uint64_t next_id_ = 1;
  std::map<uint64_t, std::coroutine_handle<>> running_;
  std::map<uint64_t, Sleeper*> sleepers_;
  std::map<uint64_t, std::function<void()>> on_stop_;
  std::vector<Promise<void>> all_done_;
};

}  // namespace cairn
