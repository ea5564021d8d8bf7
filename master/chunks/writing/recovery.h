// Recovery recovers the chunks that dead writers have left open (docs/internals/protocol.md, "Versions" 7 and 8), in
// the order of RecoveryList.
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "common/runtime/task_group.h"
#include "master/chunks/writing/raises.h"
#include "master/chunks/writing/recovery_list.h"

namespace cairn {

class Recovery {
 public:
  Recovery(ChunkRoom& room, Raises& raises) : room_(room), raises_(raises), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

  // Waits until no chunk of the inode must be recovered. kIo if one of them is lost.
  Task<Result<void>> wait(InodeId inode, TimePoint deadline);
  // True if the recovery of one of its chunks has failed, and no server has returned since.
  bool has_failed(InodeId inode) const { return list_.has_failed(inode); }
  // Recovers this chunk early, because a client is waiting for it.
  void hurry(ChunkId chunk, const ChunkRecord& record) { list_.hurry(chunk, record, room_.now()); }
  // A server has returned: failed recoveries are due at `time`.
  void try_all_at(TimePoint time) { list_.all_at(time); }

 private:
  Task<void> run();
  Task<void> read_list();
  void begin_recoveries();
  Task<void> recover_one(ChunkId chunk);

  ChunkRoom& room_;
  Raises& raises_;
  RecoveryList list_;
  size_t recovering_ = 0;
  TaskGroup tasks_;
};

}  // namespace cairn
