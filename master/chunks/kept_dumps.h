// KeptDumps stores dumps of all metadata on the chunkservers at regular intervals. If all masters are lost, `cairn
// rescue` starts from the newest one. The leader writes them like a client, piece by piece, which limits the memory
// used.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

class KeptDumps {
 public:
  explicit KeptDumps(ChunkRoom& room) : room_(room), due_(room.core.world().executor()), tasks_(room.make_tasks()) {}
  // Call this whenever this master becomes the leader.
  void start() { tasks_.spawn(run(room_.leadership)); }
  void stop_leading() { due_.notify_all(); }
  Task<void> stop() { return tasks_.stop(); }
  // Makes a dump soon, because a server was removed: a rescue from an older dump would wait for that server.
  void keep_soon() {
    wanted_ = true;
    due_.notify_all();
  }
  // Why the last attempt has failed; empty if it has not.
  const std::string& failure() const { return failure_; }

 private:
  struct Chunk;  // the chunk that is being written
  Task<void> run(uint64_t leadership);
  Task<Result<uint64_t>> keep(uint64_t leadership);
  Task<Result<void>> write_piece(std::shared_ptr<Chunk> chunk, Buffer data, bool last);
  Task<Result<std::shared_ptr<Chunk>>> next_chunk(InodeId inode, uint64_t index);

  ChunkRoom& room_;
  Condition due_;
  bool wanted_ = false;
  std::string failure_;
  TaskGroup tasks_;
};

}  // namespace cairn
