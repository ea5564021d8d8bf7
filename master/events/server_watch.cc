#include "master/events/server_watch.h"

#include <utility>

namespace cairn {

ServerWatch::ServerWatch(const std::vector<WatchedServer>& servers, const std::vector<ClusterEvent>& earlier) {
  for (const WatchedServer& server : servers)
    known_[server.id].incarnation = server.incarnation;
  for (const ClusterEvent& event : earlier) {
    const auto known = known_.find(event.server);
    if (known == known_.end() || event.kind == "election") continue;
    known->second.away = event.kind == "left";
    known->second.changes = event.kind == "unstable" ? kChangesUntilUnstable : 0;
  }
}

std::optional<ServerWatch::Change> ServerWatch::follow(Known& known, const WatchedServer& server) {
  const bool restarted = std::exchange(known.incarnation, server.incarnation) != server.incarnation;
  known.missed_looks = server.answers ? 0 : known.missed_looks + 1;
  if (known.away) {
    known.away = !server.answers;
    return known.away ? std::nullopt : std::optional(Change{"returned", " answers again"});
  }
  if (restarted) return Change{"restarted", " restarted"};
  known.away = known.missed_looks >= kLooksUntilLeft;
  return known.away ? std::optional(Change{"left", " stopped answering"}) : std::nullopt;
}

std::optional<ServerWatch::Change> ServerWatch::damp(Known& known, std::optional<Change> change) {
  const bool unstable = known.changes == kChangesUntilUnstable;
  if (change) {
    known.steady_looks = 0;
    if (unstable) return std::nullopt;
    if (++known.changes < kChangesUntilUnstable) return change;
    return Change{"unstable", " keeps leaving or restarting; its next event comes after an hour without a change"};
  }
  if (known.changes == 0 || ++known.steady_looks < kLooksUntilStable) return std::nullopt;
  known.changes = 0;
  if (!unstable) return std::nullopt;
  return known.away ? Change{"left", " has not answered for an hour"} : Change{"returned", " has answered for an hour"};
}

std::vector<ClusterEvent> ServerWatch::look(const std::vector<WatchedServer>& servers) {
  std::vector<ClusterEvent> events;
  const std::map<uint64_t, Known> before = std::exchange(known_, {});
  for (const WatchedServer& server : servers) {
    const auto was = before.find(server.id);
    Known& known = known_[server.id] = was == before.end() ? Known{.incarnation = server.incarnation} : was->second;
    std::optional<Change> change = damp(known, follow(known, server));
    if (was == before.end()) change = Change{"joined", " joined the cluster"};
    if (change) events.push_back({.kind = change->kind, .server = server.id, .text = server.name + change->words});
  }
  return events;
}

}  // namespace cairn
