// Audit slowly compares the chunks of all servers with the records, once per ChunkOptions::audit_period_ms. It finds
// what no proof shows: copies that a dead leader did not log, and replicas that vanished from a running server.
//
// A new leader begins at a random chunk of each server, so frequent elections leave out no range.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "common/runtime/task_group.h"
#include "master/chunks/compare/page_comparer.h"

namespace cairn {

class Audit {
 public:
  Audit(ChunkRoom& room, PageComparer& pages) : room_(room), pages_(pages), tasks_(room.make_tasks()) {}

  // Call this once, when the term begins.
  void start() { tasks_.spawn(run()); }

 private:
  struct Place {
    ChunkId after;
    TimePoint due;
  };
  using Places = std::map<ServerId, Place>;

  Task<void> run();
  // The server whose next page has been due for the longest time. Adds new servers to `places`.
  std::optional<ServerId> next_due(Places& places);
  // Returns the number of replicas in the page.
  Task<uint64_t> audit_page(ServerId server, Place* place);
  // The part of the period that this many of the server's replicas get.
  Duration share(const LiveServer& server, uint64_t replicas) const;

  ChunkRoom& room_;
  PageComparer& pages_;
  TaskGroup tasks_;
};

}  // namespace cairn
