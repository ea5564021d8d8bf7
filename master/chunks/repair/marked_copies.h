// MarkedCopies reads copies and parts that are marked as bad, if their chunks have fewer than min_copies others. One
// counts again if its version, its last write and all its checksums are right: the fault may have been a cable's.
// Repair replaces the marked copies of other chunks.
//
// Event-loop thread only. The ChunkRoom must outlive it.
#pragma once

#include <cstdint>
#include <map>

#include "master/chunks/chunk_room.h"

namespace cairn {

class MarkedCopies {
 public:
  explicit MarkedCopies(ChunkRoom& room) : room_(room), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

 private:
  struct Copy {
    ChunkId id;  // of the chunk or the part
    ServerId server;
    uint64_t incarnation = 0;

    auto operator<=>(const Copy&) const = default;
  };
  struct Tries {
    uint32_t count = 0;
    TimePoint next{};
  };

  Task<void> run();
  // Returns the time that it took to read the list of chunks.
  Task<Duration> search();
  bool lacks_copies(const ChunkRecord& chunk) const;
  bool take_turn(const Copy& copy);
  Task<Result<void>> try_copy(Copy copy);
  Task<Result<ReplicaStatus>> status_on(ServerId server, ChunkId id);
  Task<Result<uint64_t>> last_write(Copy copy, ChunkRecord chunk);
  Task<Result<void>> read_all(ServerId server, ReplicaStatus status);
  Task<Result<void>> unmark(Copy copy, ChunkRecord chunk, bool verified);

  ChunkRoom& room_;
  std::map<Copy, Tries> tries_;
  TaskGroup tasks_;
};

}  // namespace cairn
