#include "master/placement/server_lottery.h"

#include <algorithm>
#include <memory>

#include "common/base/random.h"
#include "common/proto/messages.h"

namespace cairn {

namespace {
// For each requested server. Practically always enough, even if half of all draws are rejected.
constexpr int kDrawsMax = 24;
constexpr uint64_t kDraws = 3;  // how well a set can be spread depends on its first server
}  // namespace

ServerLottery::ServerLottery(const ClusterView& view) {
  uint64_t end = 0;
  ChooseRequest best{.count = kMaxGoal};
  for (const ServerView& server : view.servers()) {
    if (server.slow) {
      best.excluded.push_back(server.server);
      continue;
    }
    if (!server.takes_chunks() || server.room_bytes() < kChunkSizeBytes) continue;
    end += server.room_bytes() / kMiB + 1;
    tickets_.push_back({.server = server, .end_of_range = end});
  }
  for (uint64_t seed = 0; seed < kDraws; ++seed) {
    Result<std::vector<Choice>> chosen = choose(view, best, seed);
    if (!chosen) return;
    least_.resize(chosen->size(), {{.same_machine = true}, UINT32_MAX});
    for (size_t i = 0; i < chosen->size(); ++i)
      least_[i] = std::min(least_[i], (*chosen)[i].against());
  }
}

std::optional<std::vector<ServerId>> ServerLottery::draw(const ChooseRequest& request, uint64_t seed,
                                                         const std::function<bool(ServerId)>& fits) const {
  bool plain = request.members.empty() && request.label == 0 && request.free_percent == 0;
  if (!plain || request.room_bytes < kChunkSizeBytes || least_.size() < request.count) return std::nullopt;
  std::unique_ptr<Random> random = make_seeded_random(seed);
  std::vector<const ServerView*> chosen;
  for (int draws = 0; chosen.size() < request.count; ++draws) {
    if (draws == kDrawsMax * static_cast<int>(request.count)) return std::nullopt;
    uint64_t at = random->below(tickets_.back().end_of_range);
    const ServerView& drawn = std::ranges::upper_bound(tickets_, at, {}, &Ticket::end_of_range)->server;
    if (std::ranges::find(chosen, &drawn) != chosen.end()) continue;
    if (beside(drawn, chosen, request.label).against() > least_[chosen.size()]) continue;
    if (contains(request.excluded, drawn.server) || !fits(drawn.server)) continue;
    chosen.push_back(&drawn);
  }
  std::vector<ServerId> servers;
  servers.reserve(chosen.size());
  for (const ServerView* server : chosen)
    servers.push_back(server->server);
  return servers;
}

}  // namespace cairn
