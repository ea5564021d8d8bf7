#include "master/placement/parts_plan.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "common/base/random.h"

namespace cairn {

namespace {

// Coding and moving leave this part of a server (1/100) to writers: the old data is deleted only later.
constexpr uint64_t kFreeForWriters = 100;

enum class Haste : uint8_t { kRepair, kOther };

bool takes_part(const ServerView& server, Haste haste) {
  const uint64_t kept = haste == Haste::kRepair ? 0 : server.total_bytes / kFreeForWriters;
  return server.takes_chunks() && server.builds_parts && server.room_bytes() >= kChunkSizeBytes + kept;
}

// Parts on dead servers do not count, because these are not expected back.
std::vector<const ServerView*> other_holders(const ClusterView& view, const RepairChunk& chunk, uint8_t number) {
  std::vector<const ServerView*> others;
  for (size_t other = 0; other < chunk.replicas.size(); ++other) {
    const ServerView* server = view.find(chunk.replicas[other].server);
    if (other != number && server != nullptr && server->health != ServerHealth::kDead) others.push_back(server);
  }
  return others;
}

// The servers with the fewest objections that respect the limit.
std::vector<const ServerView*> best_servers(const ClusterView& view, const RepairChunk& chunk, uint8_t number,
                                            Haste haste) {
  std::vector<const ServerView*> best;
  std::pair<PartObjection, bool> least;
  for (const ServerView& server : view.servers()) {
    if (!takes_part(server, haste)) continue;
    const std::pair against(objection_to_part(view, chunk, number, server), server.slow);
    if (against.first.crowded || (!best.empty() && against > least)) continue;
    if (against < least) best.clear();
    least = against;
    best.push_back(&server);
  }
  return best;
}

RepairChunk place_all(const ClusterView& view, const Code& code, uint8_t label, uint64_t seed) {
  RepairChunk chunk{.goal = Goal(1, label), .code = code};
  for (uint8_t number = 0; number < code.parts(); ++number) {
    const std::vector<const ServerView*> best = best_servers(view, chunk, number, Haste::kOther);
    if (best.empty()) return {};
    chunk.replicas.push_back({.server = draw_by_room(best, seed + number)->server});
  }
  return chunk;
}

ServerHealth health_of_holder(const ClusterView& view, const RepairReplica& part) {
  const ServerView* server = view.find(part.server);
  return server == nullptr ? ServerHealth::kDead : server->health;
}

// The parts that will certainly not return come first, and among them data parts, which readers need.
std::optional<PartStep> rebuild_step(const ClusterView& view, const RepairChunk& chunk, RepairNeed need) {
  std::vector<std::pair<int, uint8_t>> lost;
  for (size_t number = 0; number < chunk.replicas.size(); ++number) {
    const RepairReplica& part = chunk.replicas[number];
    const ServerHealth health =
        part.state == ReplicaState::kCurrent ? health_of_holder(view, part) : ServerHealth::kDead;
    if (health != ServerHealth::kAlive) lost.emplace_back(-std::to_underlying(health), number);
  }
  std::ranges::sort(lost);
  for (const auto& [rank, number] : lost) {
    std::vector<const ServerView*> targets = best_servers(view, chunk, number, Haste::kRepair);
    if (!targets.empty()) return PartStep{.need = need, .number = number, .targets = std::move(targets)};
  }
  // A part in its old place makes no machine more crowded than it was.
  for (const auto& [rank, number] : lost) {
    const ServerView* holder = view.find(chunk.replicas[number].server);
    if (holder != nullptr && holder->is_alive() && holder->builds_parts)
      return PartStep{.need = need, .number = number, .targets = {holder}};
  }
  return std::nullopt;
}

std::optional<PartStep> move_step(const ClusterView& view, const RepairChunk& chunk, const PartObjection& unavoidable) {
  std::vector<std::tuple<bool, PartObjection, uint8_t>> misplaced;
  for (size_t i = 0; i < chunk.replicas.size(); ++i) {
    const auto number = static_cast<uint8_t>(i);
    const ServerView* holder = view.find(chunk.replicas[number].server);
    if (holder == nullptr || !holder->is_alive() || chunk.replicas[number].state != ReplicaState::kCurrent) continue;
    const PartObjection against = objection_to_part(view, chunk, number, *holder);
    if (holder->draining || against > unavoidable) misplaced.emplace_back(holder->draining, against, number);
  }
  std::ranges::sort(misplaced, std::greater<>());
  for (const auto& [draining, against, number] : misplaced) {
    std::vector<const ServerView*> targets = best_servers(view, chunk, number, Haste::kOther);
    if (targets.empty() || (!draining && objection_to_part(view, chunk, number, *targets.front()) >= against)) continue;
    return PartStep{
        .number = number, .holder = view.find(chunk.replicas[number].server), .targets = std::move(targets)};
  }
  return std::nullopt;
}

}  // namespace

size_t machines_for_parts(const ClusterView& view, ServerId leaving) {
  std::set<uint64_t> machines;
  for (const ServerView& server : view.servers()) {
    if (server.takes_chunks() && server.server != leaving) machines.insert(view.machine_of(server));
  }
  return machines.size();
}

const ServerView* draw_by_room(std::span<const ServerView* const> servers, uint64_t seed) {
  const auto weight = [](const ServerView* server) { return server->room_bytes() / kMiB + 1; };
  uint64_t total = 0;
  for (const ServerView* server : servers)
    total += weight(server);
  uint64_t at = make_seeded_random(seed)->below(total);
  size_t drawn = 0;
  while (at >= weight(servers[drawn]))
    at -= weight(servers[drawn++]);
  return servers[drawn];
}

PartObjection objection_to_part(const ClusterView& view, const RepairChunk& chunk, uint8_t number,
                                const ServerView& server) {
  PartObjection against{.lacks_label = !server.has_label(chunk.goal.label())};
  for (const ServerView* other : other_holders(view, chunk, number)) {
    against.on_machine += view.machine_of(*other) == view.machine_of(server) ? 1 : 0;
    against.on_server += other->server == server.server ? 1 : 0;
    against.shared_places += shared_places(server.domain, other->domain);
  }
  against.crowded = against.on_machine >= chunk.code.value().parity;
  return against;
}

std::vector<ServerId> plan_parts(const ClusterView& view, const Code& code, uint8_t label, uint64_t seed) {
  std::vector<ServerId> servers;
  for (const RepairReplica& part : place_all(view, code, label, seed).replicas)
    servers.push_back(part.server);
  return servers;
}

// If a new chunk cannot be placed, single parts may still find a better place.
PartObjection unavoidable_for_parts(const ClusterView& view, const Code& code, uint8_t label) {
  const RepairChunk chunk = place_all(view, code, label, 0);
  PartObjection worst;
  for (size_t number = 0; number < chunk.replicas.size(); ++number) {
    const ServerView& server = *view.find(chunk.replicas[number].server);
    worst = std::max(worst, objection_to_part(view, chunk, static_cast<uint8_t>(number), server));
  }
  return worst;
}

std::optional<PartStep> next_part_step(const ClusterView& view, const RepairChunk& chunk,
                                       const PartObjection& unavoidable) {
  const Code code = chunk.code.value();
  Redundancy redundancy(code, /*min_copies=*/0);
  size_t readable = 0;  // at least in most of their blocks
  for (const RepairReplica& part : chunk.replicas) {
    redundancy.add(part.state, health_of_holder(view, part));
    if (view.is_alive(part.server) && part.state != ReplicaState::kMissing) ++readable;
  }
  if (redundancy.copies_to_add() > 0 && readable >= code.data) {
    const RepairNeed need = redundancy.survivable_losses() == 0 ? RepairNeed::kLastCopy : RepairNeed::kCopies;
    if (std::optional<PartStep> step = rebuild_step(view, chunk, need)) return step;
  }
  return move_step(view, chunk, unavoidable);
}

}  // namespace cairn
