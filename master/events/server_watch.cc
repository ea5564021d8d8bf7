#include "master/events/server_watch.h"

#include <utility>

namespace cairn {

ServerWatch::ServerWatch(const std::vector<WatchedServer>& servers, const std::vector<ClusterEvent>& earlier) {
  for (const WatchedServer& server : servers)
    known_[server.id].incarnation = server.incarnation;
  for (const ClusterEvent& event : earlier) {
    const auto known = known_.find(event.server);
    if (known != known_.end() && event.kind != "election") known->second.away = event.kind == "left";
  }
}

std::vector<ClusterEvent> ServerWatch::look(const std::vector<WatchedServer>& servers) {
  std::vector<ClusterEvent> events;
  const std::map<uint64_t, Known> before = std::exchange(known_, {});
  for (const WatchedServer& server : servers) {
    const auto add = [&](const char* kind, const char* words) {
      events.push_back({.kind = kind, .server = server.id, .text = server.name + words});
    };
    const auto was = before.find(server.id);
    Known known = was == before.end() ? Known{.incarnation = server.incarnation} : was->second;
    known.missed_looks = server.answers ? 0 : known.missed_looks + 1;
    if (was == before.end()) {
      add("joined", " joined the cluster");
    } else if (known.away && server.answers) {
      add("returned", " answers again");
      known.away = false;
    } else if (!known.away && known.incarnation != server.incarnation) {
      add("restarted", " restarted");
    } else if (!known.away && known.missed_looks >= kLooksUntilLeft) {
      add("left", " stopped answering");
      known.away = true;
    }
    known.incarnation = server.incarnation;
    known_[server.id] = known;
  }
  return events;
}

}  // namespace cairn
