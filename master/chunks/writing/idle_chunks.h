// IdleChunks seals chunks that a live session has left open and no longer writes: a handle stays open, the commit after
// the last close could not seal (a version bump was pending), or the writer has given up the chunk.
//
// This is like the recovery after a dead writer, and safe for this reason: a session with unwritten data holds the
// file's exclusive lease, or leaves its recall unanswered, until the data is durable and committed. If no session has
// done either for kIdleChunkSealMs, there is no such data. A writer that returns later has given up its chunks after
// half of that time without a lease (kWriterKeepsChunksMs), so it opens them again, under a new version. Each side uses
// its own clock. The writer's time begins first, or at the same moment.
//
// Event-loop thread only.
#pragma once

#include <cstdint>

#include "common/proto/messages.h"
#include "common/runtime/task_group.h"
#include "master/chunks/writing/raises.h"
#include "master/leases/unheld_files.h"

namespace cairn {

class IdleChunks {
 public:
  // `unheld` knows since when each file has had no possible writer.
  IdleChunks(ChunkRoom& room, Raises& raises, UnheldFiles& unheld)
      : room_(room), raises_(raises), unheld_(unheld), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

 private:
  Task<void> run();
  Task<void> seal_idle_of(SessionId session);
  bool idle(const ChunkEntry& entry);
  Task<void> seal_idle(ChunkEntry entry);

  ChunkRoom& room_;
  Raises& raises_;
  UnheldFiles& unheld_;
  size_t sealing_ = 0;
  TaskGroup tasks_;
};

}  // namespace cairn
