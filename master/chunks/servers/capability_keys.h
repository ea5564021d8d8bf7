// CapabilityKeys changes the key with which capabilities are signed once per day. Chunkservers accept the previous key,
// too. Event-loop thread only.
#pragma once

#include <cstdint>

#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

class CapabilityKeys {
 public:
  explicit CapabilityKeys(ChunkRoom& room) : room_(room), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

 private:
  Task<void> run();

  ChunkRoom& room_;
  TaskGroup tasks_;
};

}  // namespace cairn
