#include "master/placement/parts_plan.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "common/base/random.h"

namespace cairn {

namespace {

// Coding and moving leave this part of a server (1/100) to writers: the old data is deleted only later.
constexpr uint64_t kFreeForWriters = 100;

using Holders = std::vector<const ServerView*>;
using Eligible = bool (*)(const ServerView&);

bool has_space_for_new_part(const ServerView& server) {
  return server.room_bytes() >= kChunkSizeBytes + server.total_bytes / kFreeForWriters;
}

bool takes_rebuilt_part(const ServerView& server) {
  return server.takes_chunks() && server.room_bytes() >= kChunkSizeBytes;
}

bool may_ever_take_part(const ServerView& server) {
  return server.is_in_layout();
}

// The free space of a server that is down may be unknown.
bool takes_new_part_soon(const ServerView& server) {
  return may_ever_take_part(server) && (!server.is_alive() || has_space_for_new_part(server));
}

// The rules for the parts of chunks with one code and label.
struct PartRules {
  const ClusterView& view;
  Code code;
  uint8_t label = 0;
  PartAim::Levels levels;

  // The servers with a path that ends early also form a domain at each level below it.
  uint32_t crowded_domains(const ServerView& server, std::span<const ServerView* const> others) const {
    const std::vector<uint64_t>& places = server.domain.places();
    if (places.empty()) return server.domain.is_anywhere() && levels.begin < levels.end ? 1 : 0;
    uint32_t crowded = 0;
    for (uint32_t level = levels.begin; level < levels.end; ++level) {
      const auto is_inside = [&](const ServerView* other) {
        const std::vector<uint64_t>& its = other->domain.places();
        return level < std::min(places.size(), its.size()) ? its[level] == places[level] : its == places;
      };
      crowded += std::ranges::count_if(others, is_inside) >= code.parity ? 1 : 0;
    }
    return crowded;
  }

  PartObjection objection(const ServerView& server, std::span<const ServerView* const> others) const {
    PartObjection against{.crowded_domains = crowded_domains(server, others), .lacks_label = !server.has_label(label)};
    for (const ServerView* other : others) {
      against.on_machine += view.machine_of(*other) == view.machine_of(server) ? 1 : 0;
      against.on_server += other->server == server.server ? 1 : 0;
      against.shared_places += shared_places(server.domain, other->domain);
    }
    against.crowded_machine = against.on_machine >= code.parity ? 1 : 0;
    against.on_only_disk = server.several_disks ? 0 : against.on_server;
    return against;
  }

  PartObjection cost(std::span<const ServerView* const> holders) const {
    PartObjection sum;
    for (size_t i = 0; i < holders.size(); ++i) {
      const PartObjection one = objection(*holders[i], holders.first(i));
      sum.crowded_machine += one.crowded_machine;
      sum.crowded_domains += one.crowded_domains;
      sum.lacks_label += one.lacks_label;
      sum.on_machine += one.on_machine;
      sum.on_server += one.on_server;
      sum.on_only_disk += one.on_only_disk;
      sum.shared_places += one.shared_places;
    }
    return sum;
  }

  // The servers with the least objection, on machines that are not crowded.
  Holders best_servers(const Holders& others, Eligible eligible) const {
    Holders best;
    std::pair<PartObjection, bool> least;
    for (const ServerView& server : view.servers()) {
      if (!eligible(server)) continue;
      const std::pair against(objection(server, others), server.slow);
      if (against.first.crowded_machine > 0 || (!best.empty() && against > least)) continue;
      if (against < least) best.clear();
      least = against;
      best.push_back(&server);
    }
    return best;
  }

  // Empty if too few machines are eligible. Without a seed, takes the first among equals.
  Holders place_all(Eligible eligible, std::optional<uint64_t> seed = {}) const {
    Holders holders;
    while (holders.size() < code.parts()) {
      const Holders best = best_servers(holders, eligible);
      if (best.empty()) return {};
      holders.push_back(seed ? draw_by_room(best, *seed + holders.size()) : best.front());
    }
    return holders;
  }
};

PartRules rules_for(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk) {
  return {.view = view, .code = chunk.code.value(), .label = chunk.goal.label(), .levels = aim.levels};
}

// Parts on dead servers do not count, because these are not expected back.
Holders holders_of(const ClusterView& view, const RepairChunk& chunk, std::optional<uint8_t> except = {}) {
  Holders holders;
  for (size_t number = 0; number < chunk.replicas.size(); ++number) {
    const ServerView* server = view.find(chunk.replicas[number].server);
    if (number != except && server != nullptr && server->health != ServerHealth::kDead) holders.push_back(server);
  }
  return holders;
}

ServerHealth health_of_holder(const ClusterView& view, const RepairReplica& part) {
  const ServerView* server = view.find(part.server);
  return server == nullptr ? ServerHealth::kDead : server->health;
}

// The parts that will certainly not return come first, and among them data parts, which readers need.
std::optional<PartStep> rebuild_step(const PartRules& rules, const RepairChunk& chunk, RepairNeed need) {
  std::vector<std::pair<int, uint8_t>> lost;
  for (size_t number = 0; number < chunk.replicas.size(); ++number) {
    const RepairReplica& part = chunk.replicas[number];
    const ServerHealth health =
        part.state == ReplicaState::kCurrent ? health_of_holder(rules.view, part) : ServerHealth::kDead;
    if (health != ServerHealth::kAlive) lost.emplace_back(-std::to_underlying(health), number);
  }
  std::ranges::sort(lost);
  for (const auto& [rank, number] : lost) {
    Holders targets = rules.best_servers(holders_of(rules.view, chunk, number), takes_rebuilt_part);
    if (!targets.empty()) return PartStep{.need = need, .number = number, .targets = std::move(targets)};
  }
  // A part in its old place makes no machine more crowded than it was.
  for (const auto& [rank, number] : lost) {
    const ServerView* holder = rules.view.find(chunk.replicas[number].server);
    if (holder != nullptr && holder->is_alive()) return PartStep{.need = need, .number = number, .targets = {holder}};
  }
  return std::nullopt;
}

// Whether a server that is down or in maintenance would crowd fewer domains than `target`.
bool is_worth_waiting(const PartRules& rules, const Holders& others, const ServerView& target) {
  const uint32_t crowded = rules.crowded_domains(target, others);
  if (crowded == 0) return false;
  return rules.crowded_domains(*rules.best_servers(others, takes_new_part_soon).front(), others) < crowded;
}

size_t crowded_levels(PartRules rules, const Holders& holders) {
  size_t crowded = 0;
  for (auto [level, end] = std::pair(rules.levels.begin, rules.levels.end); level < end; ++level) {
    rules.levels = {.begin = level, .end = level + 1};
    crowded += rules.cost(holders).crowded_domains > 0 ? 1 : 0;
  }
  return crowded;
}

// Whether the moves that are possible now make the chunk survive the loss of a domain at one more level.
bool can_uncrowd_a_level(const PartRules& rules, Holders holders) {
  const size_t before = crowded_levels(rules, holders);
  for (const ServerView*& holder : holders) {
    Holders others = holders;
    others.erase(others.begin() + (&holder - holders.data()));
    const uint32_t crowded = rules.crowded_domains(*holder, others);
    const Holders targets = crowded > 0 ? rules.best_servers(others, takes_new_part) : Holders();
    if (!targets.empty() && rules.crowded_domains(*targets.front(), others) < crowded) holder = targets.front();
  }
  return crowded_levels(rules, holders) < before;
}

// Unless `improves`, only parts on servers that are being drained move.
std::optional<PartStep> move_step(const PartRules& rules, const RepairChunk& chunk, bool improves) {
  std::vector<std::tuple<bool, PartObjection, uint8_t>> movable;
  for (size_t i = 0; i < chunk.replicas.size(); ++i) {
    const auto number = static_cast<uint8_t>(i);
    const ServerView* holder = rules.view.find(chunk.replicas[number].server);
    if (holder == nullptr || !holder->is_alive() || chunk.replicas[number].state != ReplicaState::kCurrent) continue;
    if (holder->draining || improves)
      movable.emplace_back(holder->draining, rules.objection(*holder, holders_of(rules.view, chunk, number)), number);
  }
  std::ranges::sort(movable, std::greater<>());
  for (const auto& [draining, against, number] : movable) {
    const Holders others = holders_of(rules.view, chunk, number);
    Holders targets = rules.best_servers(others, takes_new_part);
    if (targets.empty()) continue;
    const ServerView& target = *targets.front();
    const PartObjection there = rules.objection(target, others);
    if (draining ? is_worth_waiting(rules, others, target) : there >= against) continue;
    // Half of the way to a safe domain would only give up a machine.
    const bool costs_a_machine =
        there.crowded_domains < against.crowded_domains && there.on_machine > against.on_machine;
    if (!draining && costs_a_machine && !can_uncrowd_a_level(rules, holders_of(rules.view, chunk))) continue;
    return PartStep{
        .number = number, .holder = rules.view.find(chunk.replicas[number].server), .targets = std::move(targets)};
  }
  return std::nullopt;
}

}  // namespace

// Where the loss of a domain cannot be survived anyway, fewer parts in it are not worth a second part on a machine.
PartAim aim_for_parts(const ClusterView& view, const Code& code, uint8_t label) {
  PartRules rules{.view = view, .code = code, .label = label};
  for (const ServerView& server : view.servers())
    rules.levels.end = std::max(rules.levels.end, static_cast<uint32_t>(server.domain.places().size()));
  for (;; ++rules.levels.begin) {
    const PartObjection cost = rules.cost(rules.place_all(may_ever_take_part));
    if (cost.crowded_domains == 0) return {.levels = rules.levels, .least = cost};
  }
}

size_t machines_for_parts(const ClusterView& view, ServerId leaving) {
  std::set<uint64_t> machines;
  for (const ServerView& server : view.servers()) {
    if (server.takes_chunks() && server.server != leaving) machines.insert(view.machine_of(server));
  }
  return machines.size();
}

bool takes_new_part(const ServerView& server) {
  return server.takes_chunks() && takes_new_part_soon(server);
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

std::vector<ServerId> plan_parts(const ClusterView& view, const Code& code, uint8_t label, uint64_t seed) {
  const PartRules rules{.view = view, .code = code, .label = label, .levels = aim_for_parts(view, code, label).levels};
  std::vector<ServerId> servers;
  for (const ServerView* holder : rules.place_all(takes_new_part, seed))
    servers.push_back(holder->server);
  return servers;
}

const ServerView* awaited_for_parts(const ClusterView& view, const Code& code) {
  const auto is_away = [](const ServerView& server) { return server.is_in_layout() && !server.takes_chunks(); };
  if (std::ranges::none_of(view.servers(), is_away)) return nullptr;
  const PartRules rules{.view = view, .code = code, .levels = aim_for_parts(view, code, 0).levels};
  const Holders now = rules.place_all(takes_new_part);
  const uint32_t crowded = rules.cost(now).crowded_domains;
  if (crowded == 0) return nullptr;
  Holders later = rules.place_all(takes_new_part_soon);
  if (rules.cost(later).crowded_domains >= crowded) return nullptr;
  std::erase_if(later, [](const ServerView* server) { return server->takes_chunks(); });
  if (later.empty()) return nullptr;
  return std::ranges::min(later, {}, [&](const ServerView* server) { return rules.objection(*server, now); });
}

PartObjection objection_to_part(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk, uint8_t number,
                                const ServerView& server) {
  return rules_for(view, aim, chunk).objection(server, holders_of(view, chunk, number));
}

bool may_move_part(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk, uint8_t number,
                   const ServerView& server) {
  const ServerView* holder = view.find(chunk.replicas[number].server);
  const PartObjection there = objection_to_part(view, aim, chunk, number, server);
  if (holder == nullptr || there.crowded_machine > 0) return false;
  return there <= objection_to_part(view, aim, chunk, number, *holder);
}

bool are_parts_misplaced(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk) {
  return rules_for(view, aim, chunk).cost(holders_of(view, chunk)) > aim.least;
}

std::optional<PartStep> next_part_step(const ClusterView& view, const PartAim& aim, const RepairChunk& chunk) {
  const PartRules rules = rules_for(view, aim, chunk);
  Redundancy redundancy(rules.code, /*min_copies=*/0);
  size_t readable = 0;  // at least in most of their blocks
  for (const RepairReplica& part : chunk.replicas) {
    redundancy.add(part.state, health_of_holder(view, part));
    if (view.is_alive(part.server) && part.state != ReplicaState::kMissing) ++readable;
  }
  if (redundancy.copies_to_add() > 0 && readable >= rules.code.data) {
    const RepairNeed need = redundancy.survivable_losses() == 0 ? RepairNeed::kLastCopy : RepairNeed::kCopies;
    if (std::optional<PartStep> step = rebuild_step(rules, chunk, need)) return step;
  }
  // After a reboot, the servers that have returned seem to be on another machine than those that have not yet.
  const bool all_up = std::ranges::all_of(holders_of(view, chunk), &ServerView::is_alive);
  return move_step(rules, chunk, all_up && are_parts_misplaced(view, aim, chunk));
}

}  // namespace cairn
