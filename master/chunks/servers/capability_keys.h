// CapabilityKeys changes the key with which capabilities are signed once per day. Chunkservers accept the previous key,
// too. Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>

#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

class CapabilityKeys {
 public:
  explicit CapabilityKeys(ChunkRoom& room) : room_(room), tasks_(room.make_tasks()) {}
  // Call this whenever this master becomes the leader.
  void start() { tasks_.spawn(run(room_.leadership)); }
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> run(uint64_t leadership);

  ChunkRoom& room_;
  TaskGroup tasks_;
};

}  // namespace cairn
