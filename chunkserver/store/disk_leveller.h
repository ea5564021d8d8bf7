// DiskLeveller moves chunks between the data directories of one server: out of directories that are being drained, and
// from fuller to emptier ones, for example after a disk was added. All directories remain in use meanwhile.
//
// It makes a durable copy, and then holds back the chunk's requests (MoveGate) until the original is removed. If the
// chunk has changed since the copy began, the original stays, and the chunk is tried again later. Open chunks move,
// too. A crash can leave both. StoreSet::locate() then chooses the one that is further ahead, and the other is removed
// when it is its turn to move.
//
// Event-loop thread only. The World, the gate and the stores must outlive it. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/move_gate.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

// Of two copies of a chunk in different directories: whether `a` is further ahead than `b`.
bool is_ahead(const ReplicaStatus& a, const ReplicaStatus& b);

class DiskLeveller {
 public:
  struct Place {
    ChunkStore* store = nullptr;
    uint32_t number = 0;
    bool draining = false;
  };
  struct Directories {
    std::function<std::vector<Place>()> in_use;
    std::function<Task<Result<std::optional<uint32_t>>>(ChunkId)> locate;  // the one that gets the chunk's requests
    std::function<void(ChunkId, uint32_t number)> redirect;
  };
  DiskLeveller(World& world, MoveGate& gate, Directories directories);

  void start();
  // Call it when a directory is to be drained.
  void hurry() { wanted_.notify_all(); }
  // Releases the requests that a move to or from this directory holds back.
  void disk_hangs(uint32_t number);
  Task<void> stop();

 private:
  Task<void> run();
  // Does a part of the work. Returns false if there is none, or if it is not possible now.
  Task<bool> move_some();
  // Moves up to `count` chunks, continuing after after_. Returns false if there is nothing more to move now.
  Task<bool> move_from(const Place& from, size_t count);
  // The other directories with space for a chunk, the one with the lowest percentage in use first.
  std::vector<Place> others_with_room(uint32_t except) const;
  // Moves the chunk and its relatives, which then share their blocks in the new directory.
  Task<Result<void>> move_family(ChunkId chunk, Place from, Place to);
  // Fails with kNotFound if another directory serves the chunk, and then removes the leftover from `from`.
  Task<Result<void>> check_served(ChunkId chunk, Place from);
  // Removes the original and redirects requests to the copy. Fails with kConflict if the original has changed or is
  // busy, or if the copy's disk has failed. After an error it removes the copy, unless the original's disk has
  // failed.
  Task<Result<void>> switch_to_copy(ReplicaStatus copied, Place from, Place to);
  // Returns the chunk's state at the source when the copy began.
  Task<Result<ReplicaStatus>> copy(ChunkId chunk, ChunkStore& from, ChunkStore& to);
  static Task<Result<void>> unchanged(ReplicaStatus copied, ChunkStore& from);
  // Null if the directory is not in use.
  ChunkStore* store_in_use(uint32_t number) const;

  World& world_;
  MoveGate& gate_;
  Directories directories_;
  bool levelling_ = false;
  std::vector<uint32_t> switching_;  // the two directories of the chunk that the gate is closed for
  std::vector<ChunkId> after_;  // by directory number: the last chunk that was looked at
  Condition wanted_;
  TaskGroup tasks_;
};

}  // namespace cairn
