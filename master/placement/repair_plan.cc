#include "master/placement/repair_plan.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

namespace cairn {
namespace {

// A chunk's replicas, grouped by their usefulness.
struct Standing {
  const RepairChunk* chunk = nullptr;
  Redundancy redundancy;
  std::vector<const ServerView*> sources;  // current and alive
  std::vector<ServerId> broken;            // bad or missing, on a live server
  std::vector<ServerId> dead;              // on dead or unknown servers
  std::vector<ServerId> named;
  uint32_t takers = 0;  // servers with a replica that accept chunks
};

Standing stand(const ClusterView& view, const RepairChunk& chunk) {
  Standing s{.chunk = &chunk, .redundancy = chunk.code ? Redundancy(*chunk.code, 0) : Redundancy(chunk.goal, 0)};
  for (const RepairReplica& replica : chunk.replicas) {
    s.named.push_back(replica.server);
    const ServerView* server = view.find(replica.server);
    const ServerHealth health = server == nullptr ? ServerHealth::kDead : server->health;
    s.redundancy.add(replica.state, health);
    if (health == ServerHealth::kDead) {
      s.dead.push_back(replica.server);
      continue;
    }
    if (server->takes_chunks()) ++s.takers;
    if (!server->is_alive()) continue;
    if (replica.state == ReplicaState::kCurrent) {
      s.sources.push_back(server);
    } else {
      s.broken.push_back(replica.server);
    }
  }
  return s;
}

std::optional<ServerId> first(const std::vector<ServerId>& a, const std::vector<ServerId>& b) {
  if (!a.empty()) return a.front();
  if (!b.empty()) return b.front();
  return std::nullopt;
}

std::vector<const ServerView*> without(const std::vector<const ServerView*>& all, const ServerView* one) {
  std::vector<const ServerView*> others = all;
  std::erase(others, one);
  return others;
}

// A server whose copy should move elsewhere, or null.
const ServerView* leaving(const Standing& s) {
  auto found = std::ranges::find_if(
      s.sources, [&](const ServerView* server) { return s.chunk->open ? !server->accepts_chunks : server->draining; });
  return found == s.sources.end() ? nullptr : *found;
}

class Planner {
 public:
  Planner(const RepairRules& rules, const RepairLimits& limits, uint64_t seed)
      : rules_(rules), limits_(limits), seed_(seed) {
    for (const ServerView& server : rules.view().servers())
      load_[server.server] = {server.copies_running, server.copying_bytes, server.copies_max};
  }

  void plan(const Standing& s, RepairNeed need) {
    if (plan_.steps.size() >= limits_.steps_max) {
      plan_.waiting.push_back(s.chunk->chunk);
      return;
    }
    need_ = need;
    busy_ = false;
    const size_t before = plan_.steps.size();
    if (s.chunk->code) {
      plan_coded(s);
    } else if (s.chunk->open) {
      plan_open(s);
    } else {
      plan_sealed(s);
    }
    if (busy_ && plan_.steps.size() == before) plan_.waiting.push_back(s.chunk->chunk);
  }
  RepairPlan take() { return std::move(plan_); }

 private:
  struct Load {
    uint32_t copies = 0;
    uint64_t bytes = 0;
    uint32_t copies_max = 0;
  };

  bool is_free(ServerId server, uint32_t bytes) {
    const Load& load = load_[server];
    const uint32_t times = need_ == RepairNeed::kLastCopy ? 2 : 1;
    const uint64_t copies_max = uint64_t{std::min(load.copies_max, limits_.copies_per_server_max)} * times;
    const bool fits = load.copies == 0 || load.bytes + bytes <= limits_.bytes_per_server_max * times;
    return load.copies < copies_max && fits;
  }

  RepairStep step(RepairStep::Kind kind, const Standing& s) const {
    return {.kind = kind,
            .chunk = s.chunk->chunk,
            .version = s.chunk->version,
            .need = need_,
            .copies = s.redundancy.expected_copies(),
            .bytes = s.chunk->bytes};
  }

  const ServerView* source(const Standing& s) {
    const ServerView* best = nullptr;
    // Each attempt begins with a random one, because the target may be unable to reach the first.
    for (size_t i = 0; i < s.sources.size(); ++i) {
      const ServerView* server = s.sources[(seed_ % s.sources.size() + i) % s.sources.size()];
      const bool better = best == nullptr || load_[server->server].copies < load_[best->server].copies;
      if (is_free(server->server, s.chunk->bytes) && better) best = server;
    }
    busy_ = busy_ || best == nullptr;
    return best;
  }

  // The best server for another copy, given the copies that stay. With `worse`: only if it is better than that one. A
  // repair takes the best server that is not busy. A move waits instead of taking a worse one.
  std::optional<Choice> target(const Standing& s, std::optional<ServerId> replaced, const Choice* worse = nullptr) {
    const bool moves = need_ == RepairNeed::kMove;
    ChooseRequest request{.free_percent = moves ? kFreeForMoves : 0, .label = s.chunk->goal.label()};
    for (ServerId server : s.named)
      (server == replaced ? request.excluded : request.members).push_back(server);
    // The chunk's writer would have to wait for a slow server.
    for (const ServerView& server : rules_.view().servers()) {
      if (s.chunk->open && server.slow) request.excluded.push_back(server.server);
    }
    const auto best = [&]() -> std::optional<Choice> {
      const Result<std::vector<Choice>> chosen = choose(rules_.view(), request, seed_ ^ s.chunk->chunk.value);
      return chosen && !chosen->empty() ? std::optional(chosen->front()) : std::nullopt;
    };
    const std::optional<Choice> awaited = moves ? best() : std::nullopt;
    const size_t unusable = request.excluded.size();
    for (const auto& [server, load] : load_) {
      if (!is_free(server, s.chunk->bytes)) request.excluded.push_back(server);
    }
    const std::optional<Choice> chosen = best();
    const bool good = chosen && (!awaited || chosen->objection <= awaited->objection);
    if (good && (worse == nullptr || chosen->objection < worse->objection)) return chosen;
    busy_ = busy_ || request.excluded.size() > unusable;
    return std::nullopt;
  }

  void copy(RepairStep::Kind kind, const Standing& s, const ServerView* from, ServerId to,
            std::optional<ServerId> replaced) {
    RepairStep planned = step(kind, s);
    planned.source = from->server;
    planned.target = to;
    planned.replaced = replaced;
    add(planned);
  }

  void copy_to_another(RepairStep::Kind kind, const Standing& s, std::optional<ServerId> replaced) {
    const ServerView* from = source(s);
    if (from == nullptr) return;
    std::optional<Choice> to = target(s, replaced);
    if (to) copy(kind, s, from, to->server->server, replaced);
  }

  // A rebuilt part counts as a whole chunk, because its target reads as much.
  void plan_coded(const Standing& s) {
    std::optional<PartStep> next = rules_.part_step(*s.chunk);
    if (!next) return;
    RepairStep planned = step(RepairStep::Kind::kPart, s);
    planned.part = next->number;
    if (next->holder != nullptr) {
      planned.source = next->holder->server;
      planned.bytes /= s.chunk->code.value().data;
    }
    std::erase_if(next->targets, [&](const ServerView* server) { return !is_free(server->server, planned.bytes); });
    busy_ = next->targets.empty() || (planned.source && !is_free(planned.source, planned.bytes));
    if (busy_) return;
    planned.target = draw_by_room(next->targets, seed_ ^ s.chunk->chunk.value)->server;
    add(planned);
  }

  void add(const RepairStep& planned) {
    for (ServerId server : {planned.source, planned.target}) {
      if (!server) continue;
      ++load_[server].copies;
      load_[server].bytes += planned.bytes;
    }
    plan_.steps.push_back(planned);
  }

  // A broken replica of a sealed chunk is replaced where it is, if that server takes chunks and has space. Otherwise
  // its own server is the last resort.
  void add_copy(RepairStep::Kind kind, const Standing& s) {
    const auto takes = [this](ServerId id) {
      const ServerView& server = *rules_.view().find(id);
      return server.takes_chunks() && has_room(server, {});
    };
    const ServerId own = s.broken.empty() ? ServerId() : std::ranges::max(s.broken, {}, takes);
    const bool may_stay = own && is_free(own, s.chunk->bytes);
    const size_t planned = plan_.steps.size();
    if (s.chunk->open || !may_stay || !takes(own)) copy_to_another(kind, s, first(s.dead, s.broken));
    if (plan_.steps.size() > planned || !may_stay) return;
    if (busy_ && !takes(own)) return;  // another server may be free soon
    if (const ServerView* from = source(s)) copy(kind, s, from, own, std::nullopt);
  }

  void plan_open(const Standing& s) {
    if (s.redundancy.copies_to_add() > 0) {
      add_copy(RepairStep::Kind::kJoin, s);
    } else if (const ServerView* moved = leaving(s)) {
      leave_open(s, moved->server);
    }
  }

  // A server that leaves takes no part in the version bump. So the only copy first gets a second one, and then leaves
  // as a surplus copy.
  void leave_open(const Standing& s, ServerId server) {
    if (s.redundancy.is_over_goal()) return drop(s, server);
    copy_to_another(RepairStep::Kind::kJoin, s, s.sources.size() > 1 ? std::optional(server) : std::nullopt);
  }

  void plan_sealed(const Standing& s) {
    if (s.redundancy.copies_to_add() > 0) {
      add_copy(RepairStep::Kind::kCopy, s);
      return;
    }
    // A server that is down may be lost, so its copy does not justify removing another one.
    const bool enough_alive = !s.redundancy.is_under_goal();
    std::optional<ServerId> useless = first(s.dead, s.broken);
    if (useless && enough_alive) {
      drop(s, *useless);
    } else if (s.redundancy.is_over_goal()) {
      drop(s, surplus(s));
    } else if (const ServerView* moved = leaving(s)) {
      copy_to_another(RepairStep::Kind::kCopy, s, moved->server);
    } else if (enough_alive) {
      place_better(s);
    }
  }

  void place_better(const Standing& s) {
    const std::optional<CopyMove> move = rules_.better_place(s.sources, s.chunk->goal.label());
    if (!move) return;
    const ServerView* from = source(s);
    if (from == nullptr) return;
    const ServerId replaced = move->from.server->server;
    std::optional<Choice> better = target(s, replaced, &move->from);
    if (better) copy(RepairStep::Kind::kCopy, s, from, better->server->server, replaced);
  }

  void drop(const Standing& s, ServerId server) {
    RepairStep planned = step(s.chunk->open ? RepairStep::Kind::kJoin : RepairStep::Kind::kDrop, s);
    planned.replaced = server;
    plan_.steps.push_back(planned);
  }

  // The least useful copy. A server in maintenance is about to stop. The id makes the choice unique.
  static ServerId surplus(const Standing& s) {
    auto rank = [&](const ServerView* server) {
      const Choice choice = beside(*server, without(s.sources, server), s.chunk->goal.label());
      return std::tuple(server->draining, choice.against(), !server->accepts_chunks, UINT64_MAX - server->room_bytes(),
                        UINT64_MAX - server->server.value);
    };
    return std::ranges::max(s.sources, {}, rank)->server;
  }

  const RepairRules& rules_;
  const RepairLimits& limits_;
  const uint64_t seed_;
  RepairNeed need_ = RepairNeed::kMove;
  bool busy_ = false;  // a suitable server already takes part in its maximum of copies
  std::map<ServerId, Load> load_;
  RepairPlan plan_;
};

}  // namespace

bool takes_moved_copy(const ServerView& server) {
  return server.takes_chunks() && has_room(server, {.free_percent = kFreeForMoves});
}

RepairRules::RepairRules(ClusterView view) : view_(std::move(view)) {
  takers_ = static_cast<size_t>(std::ranges::count_if(view_.servers(), &ServerView::takes_chunks));
}

RepairRules::Cost RepairRules::cost_of(std::span<const ServerView* const> copies, uint8_t label) {
  Cost cost{};
  for (size_t i = 0; i < copies.size(); ++i) {
    const Objection one = objection_to(*copies[i], copies.first(i), label);
    cost = {cost[0] + one.same_machine, cost[1] + one.lacks_label, cost[2] + one.shared_places};
  }
  return cost;
}

// Domains and machines form a tree, so the best server for each copy in turn gives the best placement.
RepairRules::Cost RepairRules::least_cost(size_t copies, uint8_t label, Among among) const {
  auto [known, is_new] = least_costs_.try_emplace({copies, label, among});
  if (!is_new) return known->second;
  std::vector<const ServerView*> left, chosen;
  for (const ServerView& server : view_.servers()) {
    if (among == Among::kLayout ? server.is_in_layout() : takes_moved_copy(server)) left.push_back(&server);
  }
  const auto against = [&](const ServerView* server) { return beside(*server, chosen, label).against(); };
  while (chosen.size() < copies && !left.empty()) {
    const auto best = std::ranges::min_element(left, {}, against);
    chosen.push_back(*best);
    left.erase(best);
  }
  return known->second = cost_of(chosen, label);
}

bool RepairRules::is_misplaced(const RepairChunk& chunk) const {
  if (chunk.code) return are_parts_misplaced(view_, part_aim(chunk), chunk);
  std::vector<const ServerView*> copies;
  for (const RepairReplica& replica : chunk.replicas) {
    const ServerView* server = view_.find(replica.server);
    if (server != nullptr && server->is_in_layout()) copies.push_back(server);
  }
  return cost_of(copies, chunk.goal.label()) > least_cost(copies.size(), chunk.goal.label(), Among::kLayout);
}

// Most chunks have the least cost, which spares the search through all servers. So do those whose better places are
// full or down, unless one of their own servers is, too.
std::optional<CopyMove> RepairRules::better_place(const std::vector<const ServerView*>& copies, uint8_t label) const {
  const Cost cost = cost_of(copies, label);
  if (cost <= least_cost(copies.size(), label, Among::kLayout)) return std::nullopt;
  const bool on_takers = std::ranges::all_of(copies, [](const ServerView* copy) { return takes_moved_copy(*copy); });
  if (on_takers && cost <= least_cost(copies.size(), label, Among::kTakers)) return std::nullopt;
  std::vector<Choice> placed;
  placed.reserve(copies.size());
  for (const ServerView* copy : copies)
    placed.push_back(beside(*copy, without(copies, copy), label));
  std::ranges::sort(placed, std::greater<>(), &Choice::against);
  for (const Choice& from : placed) {
    const std::vector<const ServerView*> others = without(copies, from.server);
    Choice to = from;
    for (const ServerView& server : view_.servers()) {
      if (!takes_moved_copy(server) || std::ranges::find(copies, &server) != copies.end()) continue;
      if (const Choice choice = beside(server, others, label); choice.objection < to.objection) to = choice;
    }
    if (to.server != from.server) return CopyMove{.from = from, .to = to};
  }
  return std::nullopt;
}

const PartAim& RepairRules::part_aim(const RepairChunk& chunk) const {
  const Code code = chunk.code.value();
  auto [known, is_new] = part_aims_.try_emplace({code.number, chunk.goal.label()});
  if (is_new) known->second = aim_for_parts(view_, code, chunk.goal.label());
  return known->second;
}

std::optional<PartStep> RepairRules::part_step(const RepairChunk& chunk) const {
  return next_part_step(view_, part_aim(chunk), chunk);
}

std::optional<RepairNeed> RepairRules::need(const RepairChunk& chunk) const {
  if (chunk.code) {
    const std::optional<PartStep> step = part_step(chunk);
    return step ? std::optional(step->need) : std::nullopt;
  }
  const Standing s = stand(view_, chunk);
  if (!s.redundancy.is_readable()) return std::nullopt;
  const bool another_takes = takers_ > s.takers;
  if (s.redundancy.copies_to_add() > 0) {
    if (!another_takes && s.broken.empty()) return std::nullopt;
    return s.redundancy.survivable_losses() == 0 ? RepairNeed::kLastCopy : RepairNeed::kCopies;
  }
  if (leaving(s) != nullptr && (another_takes || s.redundancy.is_over_goal())) return RepairNeed::kMove;
  if (chunk.open || s.redundancy.is_under_goal()) return std::nullopt;
  const bool too_many = s.redundancy.is_over_goal() || !s.dead.empty() || !s.broken.empty();
  if (too_many || (another_takes && better_place(s.sources, chunk.goal.label()))) return RepairNeed::kMove;
  return std::nullopt;
}

RepairPlan plan_repair(const RepairRules& rules, std::span<const RepairChunk> chunks, const RepairLimits& limits,
                       uint64_t seed) {
  struct Planned {
    Standing standing;
    RepairNeed need;
  };
  std::vector<Planned> planned;
  for (const RepairChunk& chunk : chunks) {
    if (std::optional<RepairNeed> need = rules.need(chunk)) planned.push_back({stand(rules.view(), chunk), *need});
  }
  auto urgency = [](const Planned& p) {
    return std::tuple(p.need, p.standing.redundancy.expected_copies(), p.standing.chunk->chunk);
  };
  std::ranges::sort(planned, {}, urgency);
  Planner planner(rules, limits, seed);
  for (const Planned& p : planned)
    planner.plan(p.standing, p.need);
  return planner.take();
}

}  // namespace cairn
