// CloseReports tells the masters' lists of changes when the last handle for writing on a file was closed, and its data
// is committed. No program waits for this, and many files share one message.
//
// A file is not reported if it is open for writing again, because another close follows. Nor is it reported if written
// data was lost: a reader would take the file for complete.
//
// Event-loop thread only. Its task runs in the client's TaskGroup.
#pragma once

#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/changes/origins.h"
#include "fs/client/master/master_link.h"

namespace cairn {

class CloseReports {
 public:
  CloseReports(World& world, MasterLink& master, Inodes& inodes, const Origins& origins, TaskGroup& tasks)
      : master_(master), inodes_(inodes), origins_(origins), tasks_(tasks), reporting_(world.executor()) {}

  // Call this when the last handle for writing was closed.
  void closed(Inode& file);
  // Takes over the closes that the previous process has not reported. The files must have their writers.
  void restore();
  // Reports the files whose data is committed. After a failure, they are reported later.
  Task<void> report(Deadline deadline);

 private:
  void add(Inode& file);
  Task<void> report_while_waiting();
  // Removes files from `waiting_`, and returns those that must be reported.
  std::vector<InodeId> take_committed();
  Task<bool> send(std::vector<InodeId> files, Deadline deadline);
  void forget(Inode& file);

  MasterLink& master_;
  Inodes& inodes_;
  const Origins& origins_;
  TaskGroup& tasks_;
  std::vector<InodeId> waiting_;  // in the order of their closes; each has CloseReport::kWaiting
  bool has_task_ = false;
  bool has_failed_ = false;
  Mutex reporting_;
};

}  // namespace cairn
