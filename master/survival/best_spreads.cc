#include "master/survival/best_spreads.h"

#include <optional>
#include <utility>

#include "common/coding/code.h"
#include "master/placement/choose.h"
#include "master/placement/parts_plan.h"
#include "master/placement/repair_plan.h"

namespace cairn {

namespace {

constexpr uint64_t kSpreadTries = 3;  // in an uneven layout, the result can depend on the first server
constexpr uint64_t kAmpleBytes = uint64_t{1} << 40;

ClusterView view_of_takers(const ClusterView& view, Takers takers, ServerId leaving, Goal goal) {
  std::vector<ServerView> servers = view.servers();
  for (ServerView& server : servers) {
    server.slow = false;
    server.promised_bytes = 0;
    server.draining = server.draining || server.server == leaving;
    if (takers == Takers::kAll) server.health = ServerHealth::kAlive;
    server.accepts_chunks = !server.draining && (takers == Takers::kAll || server.accepts_chunks);
    if (takers <= Takers::kUp) server.total_bytes = server.free_bytes = kAmpleBytes;
    if (takers == Takers::kWithToSpare && !code_of(goal) && !takes_moved_copy(server)) server.free_bytes = 0;
  }
  return ClusterView(std::move(servers));
}

std::vector<ServerId> placement_for(const ClusterView& view, Goal goal, uint64_t seed) {
  if (const std::optional<Code> code = code_of(goal)) return plan_parts(view, *code, goal.label(), seed);
  if (goal.copies() == 0) return {};
  const ChooseRequest request{.count = goal.copies(), .label = goal.label()};
  return choose_servers(view, request, seed).value_or(std::vector<ServerId>());
}

}  // namespace

Spread best_spread(const ClusterView& view, const LossLayout& layout, Goal goal, Takers takers, ServerId leaving) {
  const ClusterView of_takers = view_of_takers(view, takers, leaving, goal);
  Spread best;
  for (uint64_t seed = 0; seed < kSpreadTries; ++seed) {
    std::vector<const ServerPlace*> pieces;
    for (const ServerId id : placement_for(of_takers, goal, seed)) {
      const auto server = layout.servers().find(id);
      if (server != layout.servers().end()) pieces.push_back(&server->second.place);
    }
    best = seed == 0 ? spread_of(goal, pieces) : weaker_of(best, spread_of(goal, pieces));
  }
  return best;
}

}  // namespace cairn
