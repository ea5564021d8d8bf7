// DiskLeveller moves chunks between the data directories of one server: out of directories that are being drained, and
// from fuller to emptier ones, for example after a disk was added. All directories remain in use meanwhile.
//
// It makes a durable copy, redirects requests to it, and then removes the original. If the chunk was written, or its
// version bumped, in the meantime, the original is kept, and the chunk is tried again later.
//
// Event-loop thread only. The World and the stores must outlive it. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

class DiskLeveller {
 public:
  struct Place {
    ChunkStore* store = nullptr;
    uint32_t number = 0;
    bool draining = false;
  };
  // `places` returns the directories that are in use. `moved` redirects requests for a chunk to another directory.
  DiskLeveller(World& world, std::function<std::vector<Place>()> places,
               std::function<void(ChunkId, uint32_t number)> moved);

  void start();
  // Call it when a directory is to be drained.
  void hurry() { wanted_.notify_all(); }
  Task<void> stop();

 private:
  Task<void> run();
  // Does a part of the work. Returns false if there is none, or if it is not possible now.
  Task<bool> move_some();
  // Moves up to `count` chunks, continuing after after_. Returns false if there is nothing more to move now.
  Task<bool> move_from(const Place& from, size_t count);
  // The other directories with space for a chunk, the emptiest first.
  std::vector<Place> others_with_room(uint32_t except) const;
  // Moves the chunk and its relatives, which then share their blocks in the new directory.
  Task<Result<void>> move_family(ChunkId chunk, Place from, Place to);
  // Redirects requests to the copy and removes the original. If the original has changed, removes the copy: kConflict.
  Task<Result<void>> switch_to_copy(ReplicaStatus copied, Place from, Place to);
  // Returns the chunk's state at the source when the copy began.
  Task<Result<ReplicaStatus>> copy(ChunkId chunk, ChunkStore& from, ChunkStore& to);
  static Task<Result<void>> unchanged(ReplicaStatus copied, ChunkStore& from);

  World& world_;
  std::function<std::vector<Place>()> places_;
  std::function<void(ChunkId, uint32_t)> moved_;
  bool levelling_ = false;
  std::vector<ChunkId> after_;  // by directory number: the last chunk that was looked at
  Condition wanted_;
  TaskGroup tasks_;
};

}  // namespace cairn
