// PartWatch knows whether a chunkserver keeps all parts of each coded chunk on different physical disks, and moves
// them apart where they are not (docs/internals/protocol.md, "Coded chunks").
//
// It lists the parts once after the start. From then on the store reports each part that arrives beside another one, so
// a server whose parts are apart does no further work. Otherwise the listing is repeated, for at most a tenth of the
// time, and ever more rarely while it makes no progress. It remembers no chunks, so its memory does not grow
// with them.
//
// Event-loop thread only. The store must outlive it. Await stop() before destroying it.
#pragma once

#include <functional>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "common/runtime/backoff.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

// The ids of the other parts of the same chunk. None if `chunk` is not a part.
std::vector<ChunkId> siblings_of(ChunkId chunk);

class PartWatch {
 public:
  struct Disks {
    // False only if it is certain that the part's disk has no other part of its chunk, not even an incomplete one.
    std::function<Task<bool>(ChunkId part)> may_be_shared;
    // Moves the part to a disk without another part of its chunk, if possible. Empty for a single directory.
    std::function<Task<void>(ChunkId part)> separate;
  };
  PartWatch(World& world, ChunkStore& store, Disks disks);

  // `on_together` runs whenever apart() turns false.
  void start(std::function<void()> on_together);
  Task<void> stop() { return tasks_.stop(); }

  bool apart() const { return apart_; }
  // Call it when the store has begun a copy or moved a chunk, and before that copy is complete.
  Task<void> check(ChunkId chunk);
  // Two parts may share a disk from now on: apart() is false until a new listing has shown that they do not.
  void suspect();
  // Parts that could not be separated may have a place now.
  void try_again();

 private:
  Task<void> run();
  // Lists all parts, and separates those that share a disk. Returns how many are left, or UINT64_MAX if they were
  // not counted. Adds the number of listed parts to `listed`.
  Task<uint64_t> separate_all(int64_t* listed);
  Task<bool> separate(ReplicaStatus part);

  Clock& clock_;
  ChunkStore& store_;
  const Disks disks_;
  std::function<void()> on_together_;  // empty before start()
  bool apart_ = false;
  bool suspected_since_listing_began_ = false;
  Backoff while_stuck_;
  Condition suspected_;
  TaskGroup tasks_;
};

}  // namespace cairn
