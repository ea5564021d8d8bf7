#include "master/placement/choose.h"

#include <algorithm>
#include <memory>
#include <tuple>

#include "common/base/check.h"
#include "common/base/random.h"

namespace cairn {
namespace {

constexpr uint64_t kCloneRoomBytes = 128 * kKiB;  // a clone shares all blocks except the few in the index

bool is_enough(const ServerView& server, uint64_t free_bytes, const ChooseRequest& request) {
  return std::min(free_bytes, request.on_one_disk ? server.disk_free_bytes : free_bytes) >= request.room_bytes &&
         free_bytes / kMiB * 100 >= server.total_bytes / kMiB * request.free_percent;
}

// Index of a random candidate, weighted by free space. Counts in MiB, so that the sum of all servers fits.
size_t draw(const std::vector<Choice*>& candidates, Random& random) {
  uint64_t total = 0;
  for (const Choice* choice : candidates)
    total += choice->server->room_bytes() / kMiB + 1;
  uint64_t at = random.below(total);
  for (size_t i = 0;; ++i) {
    const uint64_t weight = candidates[i]->server->room_bytes() / kMiB + 1;
    if (at < weight) return i;
    at -= weight;
  }
}

// A server whose domain is unknown is not chosen first either, because every further copy might be next to it.
Choice alone(const ServerView& server, uint8_t label) {
  return {.server = &server,
          .objection = {.lacks_label = !server.has_label(label)},
          .shared_with_all = server.domain.is_anywhere() ? 1u : 0u};
}

void stands_beside(Choice& choice, const ServerView& other) {
  Objection& objection = choice.objection;
  const uint32_t shared = shared_places(choice.server->domain, other.domain);
  objection.same_machine = objection.same_machine || one_machine(choice.server->domain, other.domain);
  objection.shared_places = std::max(objection.shared_places, shared);
  choice.shared_with_all += shared;
}

}  // namespace

bool has_room(const ServerView& server, const ChooseRequest& request) {
  return is_enough(server, server.room_bytes(), request);
}

Writability can_write(const ClusterView& view, const ChooseRequest& request, std::span<const ServerId> holders) {
  Writability found;
  found.takers.reserve(view.servers().size());
  size_t in_layout = 0;
  for (const ServerView& server : view.servers()) {
    if (contains(request.members, server.server) || contains(request.excluded, server.server)) continue;
    const bool holds = contains(holders, server.server);
    const bool accepts = holds ? server.is_alive() : server.takes_chunks();
    const bool has_space = holds ? std::min(server.free_bytes, server.disk_free_bytes) >= kCloneRoomBytes
                                 : is_enough(server, server.free_bytes, request);
    const bool unknown = !server.is_alive() && server.total_bytes == 0;  // it has not reported to this leader
    if (accepts && has_space) found.takers.push_back(&server);
    found.accepting += accepts;
    found.with_room += has_space && server.is_alive();
    in_layout += (has_space || unknown) && (holds ? server.health != ServerHealth::kDead : server.is_in_layout());
  }
  if (in_layout >= request.count_min) found.when = Writable::kAfterReturn;
  if (found.takers.size() >= request.count_min) found.when = Writable::kNow;
  return found;
}

Choice beside(const ServerView& server, std::span<const ServerView* const> others, uint8_t label) {
  Choice choice = alone(server, label);
  for (const ServerView* other : others)
    stands_beside(choice, *other);
  return choice;
}

Objection objection_to(const ServerView& server, std::span<const ServerView* const> others, uint8_t label) {
  return beside(server, others, label).objection;
}

Result<std::vector<Choice>> choose(const ClusterView& view, const ChooseRequest& request, uint64_t seed) {
  CHECK(request.count_min <= request.count);
  const Writability found = can_write(view, request);
  if (found.accepting < request.count_min) return ErrorCode::kTooFewReplicas;
  std::vector<Choice> candidates;  // takers whose space is not promised yet
  candidates.reserve(found.takers.size());
  for (const ServerView* server : found.takers) {
    if (has_room(*server, request)) candidates.push_back(alone(*server, request.label));
  }
  if (candidates.size() < request.count_min) return ErrorCode::kNoSpace;
  for (ServerId member : request.members) {
    const ServerView* server = view.find(member);
    for (Choice& choice : candidates) {
      if (server) stands_beside(choice, *server);
    }
  }

  std::unique_ptr<Random> random = make_seeded_random(seed);
  std::vector<Choice> chosen;
  std::vector<Choice*> best;
  auto against = [](const Choice& choice) {
    return std::tie(choice.server->slow, choice.objection, choice.shared_with_all);
  };
  while (chosen.size() < request.count && chosen.size() < candidates.size()) {
    best.clear();
    for (Choice& choice : candidates) {
      if (choice.server == nullptr) continue;  // already chosen
      if (!best.empty() && against(choice) < against(*best.front())) best.clear();
      if (best.empty() || against(choice) == against(*best.front())) best.push_back(&choice);
    }
    Choice* next = best[draw(best, *random)];
    chosen.push_back(*next);
    next->server = nullptr;
    for (Choice& choice : candidates) {
      if (choice.server != nullptr) stands_beside(choice, *chosen.back().server);
    }
  }
  return chosen;
}

Result<std::vector<ServerId>> choose_servers(const ClusterView& view, const ChooseRequest& request, uint64_t seed) {
  Result<std::vector<Choice>> chosen = choose(view, request, seed);
  if (!chosen) return chosen.error();
  std::vector<ServerId> servers;
  servers.reserve(chosen->size());
  for (const Choice& choice : *chosen)
    servers.push_back(choice.server->server);
  return servers;
}

}  // namespace cairn
