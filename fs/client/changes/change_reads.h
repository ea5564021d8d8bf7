// ChangeReads passes the requests of `cairn watch` to the leader. It limits their number, because they share the
// connection with this mount's other requests. Further readers poll instead of waiting at the leader.
//
// Event-loop thread only.
#pragma once

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/master/journal.h"
#include "fs/client/master/master_link.h"

namespace cairn {

class ChangeReads {
 public:
  ChangeReads(World& world, MasterLink& master, Journal& journal, TaskGroup& tasks);

  // Makes one attempt. kAgain: no master has answered.
  Task<Result<ReadChangesReply>> read(ReadChangesRequest request);

 private:
  World& world_;
  MasterLink& master_;
  Journal& journal_;
  TaskGroup& tasks_;
  Semaphore waiting_;
  Semaphore reading_;
};

}  // namespace cairn
