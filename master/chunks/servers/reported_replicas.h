// ReportedReplicas handles the reports of mounts that a replica is damaged. A report may be false, and could otherwise
// take all copies of a chunk away from its readers. So the chunkserver verifies its replica, and only its finding
// marks it.
//
// Event-loop thread only.
#pragma once

#include <set>
#include <utility>

#include "master/chunks/chunk_room.h"

namespace cairn {

class ReportedReplicas {
 public:
  explicit ReportedReplicas(ChunkRoom& room)
      : room_(room), turns_(room.core.world().executor(), kVerifiedAtOnce), tasks_(room.make_tasks()) {}

  void report(ServerId server, ChunkId chunk, uint64_t version);

 private:
  static constexpr size_t kVerifiedAtOnce = 16;
  static constexpr size_t kWaitingMax = 4096;  // the next reader reports the others again

  Task<void> verify(ServerId server, ChunkId chunk, uint64_t version);

  ChunkRoom& room_;
  std::set<std::pair<ServerId, ChunkId>> waiting_;
  Semaphore turns_;
  TaskGroup tasks_;
};

}  // namespace cairn
