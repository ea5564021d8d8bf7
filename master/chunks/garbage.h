// Garbage: deletes chunks that are no longer needed (docs/internals/protocol.md, "Versions" 10). Each chunkserver has
// its own task, so that a slow one does not delay the others, and batches as large as it can handle.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

class Garbage {
 public:
  explicit Garbage(ChunkRoom& room) : room_(room), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start();
  // Keeps the old replica of `chunk` on `server` from being deleted while it is used again, or while a copy of
  // `version` replaces it. The chunk must be in room.running. True if the old replica is in the list of garbage: it
  // must leave that list before a record names it. kBusy if the order to delete it may be under way.
  Task<Result<bool>> hold(ServerId server, ChunkId chunk, uint64_t version);
  // Files were removed recently, and their chunks are being deleted. The chunks of failed writes do not count: a writer
  // that waited for that space would only fail again.
  bool frees_room() const;
  // Called with the chunks that a server has deleted.
  using Deleted = std::function<void(ServerId server, std::span<const ChunkId> chunks)>;
  void on_deleted(Deleted callback) { deleted_.push_back(std::move(callback)); }

 private:
  struct Deleting {
    GarbagePlace place;
    std::set<ChunkId> ordered;  // with an order to delete them, whose result is not known
    std::set<ChunkId> held;     // see hold(); a page that was read earlier may contain them
    TimePoint void_at{};        // from then on, the failed orders can no longer take effect
    TimePoint front_at{};       // when to start again at the front of the list
    uint32_t batch_size = 512;  // chunks per order
    uint32_t failures = 0;
    bool running = false;
  };
  Task<void> run();
  Task<void> delete_all_on(ServerId server);
  void note_removals();
  void note_servers();
  uint64_t due_time(ServerId server) const;
  Task<bool> delete_some(ServerId server);

  ChunkRoom& room_;
  std::map<ServerId, Deleting> deleting_;
  std::vector<ServerId> counted_;  // those whose copies count: they are up, and their chunks were compared; ascending
  std::vector<Deleted> deleted_;
  uint64_t removals_ = 0;                    // Machine::removals() at the last note_removals()
  TimePoint removed_at_ = TimePoint::min();  // when that last grew
  TaskGroup tasks_;
};

}  // namespace cairn
