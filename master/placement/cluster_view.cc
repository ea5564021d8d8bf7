#include "master/placement/cluster_view.h"

#include <map>

namespace cairn {

uint32_t label_bits(const std::vector<std::string>& known, const std::vector<std::string>& labels) {
  uint32_t bits = 0;
  for (size_t i = 0; i < known.size(); ++i) {
    if (std::ranges::find(labels, known[i]) != labels.end()) bits |= 2u << i;
  }
  return bits;
}

bool are_on_one_machine(const std::vector<ServerView>& servers) {
  const ServerView* first = nullptr;
  for (const ServerView& server : servers) {
    if (server.health == ServerHealth::kDead) continue;
    if (first == nullptr) first = &server;
    if (!one_machine(first->domain, server.domain)) return false;
  }
  return true;
}

void extend_short_paths(std::vector<ServerView>& servers) {
  size_t depth = 0;
  for (const ServerView& server : servers)
    depth = std::max(depth, server.domain.places().size());
  for (ServerView& server : servers)
    server.domain.extend_to(depth);
}

void place_unnamed(std::vector<ServerView>& servers) {
  auto unnamed = [](const ServerView& server) { return server.domain.places().empty(); };
  if (std::ranges::none_of(servers, unnamed)) return;
  bool shared = false;
  size_t depth = 0;
  std::map<uint64_t, uint64_t> machines;  // the first machine found in each domain
  for (const ServerView& server : servers) {
    const uint64_t machine = server.domain.machine() != 0 ? server.domain.machine() : server.server.value;
    for (uint64_t place : server.domain.places())
      shared = shared || machines.try_emplace(place, machine).first->second != machine;
    depth = std::max(depth, server.domain.places().size());
  }
  if (!shared) return;
  for (ServerView& server : servers) {
    if (unnamed(server)) server.domain.may_be_anywhere(static_cast<uint32_t>(depth));
  }
}

}  // namespace cairn
