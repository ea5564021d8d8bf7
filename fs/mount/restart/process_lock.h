// ProcessLock shows whether a mount's process can still change the StateMemory. It is a robust mutex in that memory,
// which the kernel releases when the thread of the event loop dies. So it works across PID namespaces, and also for a
// process that the kernel holds up while it exits.
#pragma once

#include <pthread.h>

namespace cairn {

class ProcessLock {
 public:
  explicit ProcessLock(int memory);
  ProcessLock(const ProcessLock&) = delete;
  ProcessLock& operator=(const ProcessLock&) = delete;
  ~ProcessLock();

  // The calling thread holds it until it dies. No other process may use the memory any more.
  void take_for_life();
  bool is_held();

 private:
  pthread_mutex_t* mutex_;
};

}  // namespace cairn
