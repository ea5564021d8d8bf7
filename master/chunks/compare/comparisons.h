// Comparisons compares all chunks of a chunkserver with the records, if the server may have lost some
// (docs/internals/protocol.md, "Proofs"). Servers take turns page by page. So memory does not depend on their number,
// and servers that began together need the same records at the same time.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>

#include "common/runtime/task_group.h"
#include "master/chunks/compare/page_comparer.h"

namespace cairn {

class Comparisons {
 public:
  Comparisons(ChunkRoom& room, PageComparer& pages, RestoredChunks& restored)
      : room_(room),
        pages_(pages),
        restored_(restored),
        turns_(room.core.world().executor(), PageComparer::kThreads),
        tasks_(room.make_tasks()) {}

  // Call this for a server that has just registered, or must be compared again. Replaces its previous comparison, and
  // sets LiveServer::reported at the end. `proven`: the server has a valid proof, so only its newest chunks are
  // checked.
  void begin(ServerId server, bool proven);

 private:
  Task<void> run(ChunkPass pass, bool proven, uint64_t number);
  void finish(ChunkPass& pass, bool proven);

  ChunkRoom& room_;
  PageComparer& pages_;
  RestoredChunks& restored_;
  std::map<ServerId, uint64_t> newest_;  // the number of each server's comparison
  Semaphore turns_;
  TaskGroup tasks_;
};

}  // namespace cairn
