// ServerWatch finds the masters and chunkservers that have joined, left, returned or restarted between two looks. Each
// leader has its own. Pure. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// A server has left if it does not answer at so many looks in a row. This gives it time to find a new leader.
inline constexpr uint32_t kLooksUntilLeft = 4;
// A server that comes and goes must not push all other events out of the list. Its tenth change in a row makes it
// unstable. Its next event comes when it has not changed for an hour, at one look per second.
inline constexpr uint32_t kChangesUntilUnstable = 10;
inline constexpr uint32_t kLooksUntilStable = 3600;

struct WatchedServer {
  uint64_t id = 0;
  std::string name;
  bool answers = false;
  uint64_t incarnation = 0;  // changes with each start; always 0 for masters
};

class ServerWatch {
 public:
  // `servers`: all that the cluster has now. `earlier`: the events so far, which show the servers that are away or
  // unstable.
  ServerWatch(const std::vector<WatchedServer>& servers, const std::vector<ClusterEvent>& earlier);

  // Returns the new events, without their time.
  std::vector<ClusterEvent> look(const std::vector<WatchedServer>& servers);

 private:
  struct Known {
    uint64_t incarnation = 0;
    uint32_t missed_looks = 0;
    bool away = false;
    uint32_t changes = 0;       // since it was last stable, at most kChangesUntilUnstable
    uint32_t steady_looks = 0;  // since its last change
  };
  // The kind of an event, and the words after the server's name.
  struct Change {
    const char* kind = nullptr;
    const char* words = nullptr;
  };

  static std::optional<Change> follow(Known& known, const WatchedServer& server);
  static std::optional<Change> damp(Known& known, std::optional<Change> change);

  std::map<uint64_t, Known> known_;
};

}  // namespace cairn
