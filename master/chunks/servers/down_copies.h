// DownCopies counts the chunks that lack copies now because chunkservers are down. Their records name such a server
// until its chunks have been copied elsewhere (chunks.repair_delay), so the totals of the records do not show it.
//
// It reads the chunk lists of the servers that are down, in the order in which they went down, and stores how each one
// changes the totals, given those before it. If another server goes down, only its own list must be read. To follow
// repairs and clients, a list is read again after 2 s, or after ten times the duration of the count. The same pass
// finds what these chunks still survive.
//
// Event-loop thread only.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"
#include "master/survival/survival_facts.h"

namespace cairn {

// Chunks of files, by their number of copies according to these totals.
ChunkHealth health_of(const CounterRecord& counters);

class DownCopies {
 public:
  explicit DownCopies(ChunkRoom& room) : room_(room), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start();

  // Chunks of files, by the number of copies that can be reached. While `counting` is set, some lists are incomplete,
  // and more chunks may lack copies.
  ChunkHealth reachable() const;

  struct Read {
    std::vector<ServerId> servers;
    ChunksBesideDown chunks;
  };
  // The servers whose lists are complete and still valid, and what these show. See CensusTables::weakened_at.
  Read read_since(const std::map<ServerId, uint64_t>& weakened_at) const;

 private:
  struct Findings {
    CounterRecord change;  // to the totals; wraps around below zero
    ChunksBesideDown chunks;
  };
  struct Server {
    ServerId server;
    Findings found;
    bool counted = false;     // its list was read to the end
    uint64_t read_after = 0;  // the last log entry before that began
    TimePoint heard{};        // LiveServer::heard then
    TimePoint due{};          // when to read it again
  };
  static void judge(const ChunkRecord& chunk, ServerId server, const std::vector<ServerId>& before,
                    const std::map<ServerId, ServerPlace>& places, Findings& found);
  Task<void> run();
  void update_servers();
  Task<void> count(size_t index);

  ChunkRoom& room_;
  std::vector<Server> servers_;  // those that are down, in the order in which they went down
  uint64_t came_back_ = 0;       // how many have returned: the changes of the servers after them are then outdated
  bool starting_ = false;        // it is not known yet which servers are down
  TaskGroup tasks_;
};

}  // namespace cairn
