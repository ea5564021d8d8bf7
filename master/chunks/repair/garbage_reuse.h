// GarbageReuse takes copies and parts out of the garbage when their chunks have fewer than min_copies copies left
// (docs/internals/protocol.md, "Versions" 10). They are usually on a server that has returned after it was replaced or
// removed. It reads the garbage of the running servers, but only while chunks may lack copies.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/garbage.h"

namespace cairn {

class GarbageReuse {
 public:
  GarbageReuse(ChunkRoom& room, Garbage& garbage) : room_(room), garbage_(garbage), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

 private:
  // A copy or part that its chunk needs, if the server has exactly this.
  struct Wanted {
    ChunkId id;
    uint64_t version = 0, sequence = 0;
    bool open = false;
    bool may_be_ahead = false;  // the copy may have later writes than `sequence`
    uint64_t newest = 0;        // it may have the version of an unfinished bump, under which nothing was written

    bool accepts(uint64_t stored_version) const { return stored_version >= version && stored_version <= newest; }
  };
  struct Page {
    std::vector<Wanted> wanted;
    ChunkId last;  // 0: the list has ended
  };
  // Blocks. `present`: the servers whose copies count, in ascending order.
  static Result<Page> read(const Machine& machine, ServerId server, ChunkId after,
                           const std::vector<ServerId>& present);

  Task<void> run();
  std::vector<ServerId> present_servers() const;
  bool may_be_needed() const;
  Task<Result<void>> search(ServerId server);
  // The chunks must be in ChunkRoom::running.
  Task<Result<void>> reuse(ServerId server, std::vector<Wanted> wanted);

  ChunkRoom& room_;
  Garbage& garbage_;
  Duration reading_{};  // in the latest search; waits for servers do not count
  TaskGroup tasks_;
};

}  // namespace cairn
