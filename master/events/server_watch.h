// ServerWatch finds the masters and chunkservers that have joined, left, returned or restarted between two looks. Each
// leader has its own. Pure. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// A server has left if it does not answer at so many looks in a row. This gives it time to find a new leader.
inline constexpr uint32_t kLooksUntilLeft = 4;

struct WatchedServer {
  uint64_t id = 0;
  std::string name;
  bool answers = false;
  uint64_t incarnation = 0;  // changes with each start; always 0 for masters
};

class ServerWatch {
 public:
  // `servers`: all that the cluster has now. `earlier`: the events so far, which show the servers that are away.
  ServerWatch(const std::vector<WatchedServer>& servers, const std::vector<ClusterEvent>& earlier);

  // Returns the new events, without their time.
  std::vector<ClusterEvent> look(const std::vector<WatchedServer>& servers);

 private:
  struct Known {
    uint64_t incarnation = 0;
    uint32_t missed_looks = 0;
    bool away = false;
  };

  std::map<uint64_t, Known> known_;
};

}  // namespace cairn
