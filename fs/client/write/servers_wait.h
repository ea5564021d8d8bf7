// ServersWait decides how long a writer repeats a request about one chunk of a file, while the masters answer
// kTooFewReplicas.
//
// Event-loop thread only. One object for each wait.
#pragma once

#include <cstdint>

#include "common/runtime/task_group.h"
#include "fs/client/write/writer_shared.h"

namespace cairn {

class ServersWait {
 public:
  ServersWait(WriterShared& shared, InodeId inode, uint64_t index, TimePoint began, Deadline deadline)
      : shared_(shared), inode_(inode), index_(index), began_(began), deadline_(deadline), space_(shared.patience) {}

  // Lets all limits count from `began`. Returns the new deadline.
  Deadline count_from(TimePoint began);
  // Returns when the request should be repeated. Otherwise kNoSpace if the servers stay full, or else `refusal`. Under
  // a patient deadline, only a lost chunk ends the wait for servers.
  Task<Result<void>> pause_after(Error refusal, TaskGroup& tasks);

 private:
  WriterShared& shared_;
  const InodeId inode_;
  const uint64_t index_;
  TimePoint began_;  // under a patient deadline, also the last check for a loss
  Deadline deadline_;
  SpaceWait space_;
};

}  // namespace cairn
