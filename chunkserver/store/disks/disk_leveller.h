// DiskLeveller moves chunks between the data directories of one server: out of directories that are being drained, and
// from fuller to emptier ones, for example after a disk was added. All directories remain in use meanwhile.
// Rebalancing begins when their usage differs by more than 10 percentage points, and ends at 2. It also moves parts
// that PartWatch has found on one physical disk. Only draining brings two parts of a chunk together, and only if no
// other disk has space.
//
// It makes a durable copy, and then holds back the chunk's requests (MoveGate) until the original is removed. If the
// chunk has changed since the copy began, the original stays, and the chunk is tried again later. Open chunks move,
// too. A crash can leave both. StoreSet::locate() then chooses the one that is newer, and the other is removed
// when a listing finds it. So are the copies on a returned disk that repair has replaced meanwhile.
//
// Event-loop thread only. The constructor's arguments must outlive it. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/disks/data_disks.h"
#include "chunkserver/store/disks/move_gate.h"
#include "chunkserver/store/disks/part_watch.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

// Of two copies of a chunk in different directories: whether `a` is newer than `b`. Compares the version, then
// whether they are complete, then the sequence number, then whether they are sealed.
bool is_newer(const ReplicaStatus& a, const ReplicaStatus& b);

class DiskLeveller {
 public:
  struct Routing {
    std::function<Task<Result<std::optional<uint32_t>>>(ChunkId)> locate;  // the directory that serves the chunk
    // Those with other parts of its chunk.
    std::function<Task<Result<std::vector<uint32_t>>>(ChunkId)> locate_siblings;
    std::function<void(ChunkId, uint32_t number)> redirect;
  };
  DiskLeveller(World& world, DataDisks& disks, MoveGate& gate, PartWatch& part_watch, Routing routing);

  void start();
  // Call it when a directory is to be drained.
  void hurry() { wanted_.notify_all(); }
  // Begins to remove the copies of chunks that another directory serves, unless that is under way.
  void remove_leftovers();
  // Moves the part if it shares a disk with another part of its chunk, and a disk without one has space.
  Task<void> separate(ChunkId part);
  // Waits until a running removal of a spare copy has ended. If the disk with the other copy has just failed, a listing
  // must not show the spare copy: the masters would count a replica that is about to vanish.
  Task<void> wait_for_removal();
  Task<void> stop();

 private:
  // Directories are passed by their numbers. All requests go through DataDisks::ask(), so a disk that hangs stops only
  // its own moves.
  Task<void> run();
  Task<void> sweep();
  Task<void> remove_if_leftover(ChunkId chunk, uint32_t from);
  // Does a part of the work. Returns false if there is none, or if it is not possible now.
  Task<bool> move_some();
  // Moves up to `count` chunks, continuing after after_. Returns false if there is nothing more to move now.
  Task<bool> move_from(uint32_t from, size_t count, bool draining);
  // The other directories with space for a chunk, the one with the lowest percentage in use first.
  std::vector<uint32_t> others_with_room(uint32_t except) const;
  // The first of them on another disk than all `siblings`.
  std::optional<uint32_t> apart_from(const std::vector<uint32_t>& siblings, uint32_t except) const;
  // move_family(), which logs unexpected errors. Returns true if the chunk has moved. The caller holds moving_.
  Task<bool> move(ChunkId chunk, uint32_t from, uint32_t to);
  // If the chunk has changed since it was listed, moves it while its requests wait. A chunk that is written all the
  // time would otherwise never leave. The caller holds moving_.
  Task<bool> move_if_written(ReplicaStatus listed, uint32_t from, uint32_t to);
  // Moves the chunk and its relatives, which then share their blocks in the new directory.
  Task<Result<void>> move_family(ChunkId chunk, uint32_t from, uint32_t to);
  // Fails with kNotFound if another directory serves the chunk, and then removes the leftover from `from`, unless the
  // leftover is newer.
  Task<Result<void>> check_served(ChunkId chunk, uint32_t from);
  // Removes the original and redirects requests to the copy. Fails with kConflict if the original has changed or is
  // busy, or if the copy's disk has failed. After an error it removes the copy, unless the original's disk has
  // failed.
  Task<Result<void>> switch_to_copy(ReplicaStatus copied, uint32_t from, uint32_t to);
  // Removes one of two copies. Fails with kConflict if `keeper`, which has the other copy, has failed.
  Task<Result<void>> remove_spare(ReplicaStatus spare, uint32_t from, uint32_t keeper);
  // Returns the chunk's state at the source when the copy began.
  Task<Result<ReplicaStatus>> copy(ChunkId chunk, uint32_t from, uint32_t to);
  // Lets the copy share blocks with its relatives in `to`. Returns the ranges that it still lacks.
  Task<std::vector<ChunkMapReply::Range>> share(ChunkMap map, uint32_t from, uint32_t to);
  Task<Result<void>> unchanged(ReplicaStatus copied, uint32_t number);
  ChunkStore& store(uint32_t number) const { return disks_.store(number); }
  bool usable(uint32_t number) const { return disks_.in_use(number) && !store(number).failed(); }

  World& world_;
  DataDisks& disks_;
  MoveGate& gate_;
  PartWatch& part_watch_;
  Routing routing_;
  bool levelling_ = false;
  bool sweeping_ = false;
  TimePoint paused_until_{};    // for levelling, not for draining
  std::vector<ChunkId> after_;  // by directory number: the last chunk that was looked at
  Mutex moving_;                // one move at a time, from the choice of its target on
  Mutex removing_;              // held by remove_spare()
  Condition wanted_;
  TaskGroup tasks_;
};

}  // namespace cairn
