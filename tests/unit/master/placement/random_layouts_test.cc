// Placement and moves in random layouts, compared with all possible placements.
#include <algorithm>
#include <array>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "master/placement/repair_plan.h"
#include "tests/unit/master/placement/views.h"

namespace cairn {
namespace {

constexpr uint64_t kLayouts = 150;
constexpr size_t kLevels = 2;
constexpr int kMovesMax = 24;  // for one chunk
constexpr uint8_t kLabel = 1;

// Three to eight servers on three or more machines, in rooms and racks of unequal size.
class RandomLayout {
 public:
  using Placement = std::vector<size_t>;  // indexes of servers

  explicit RandomLayout(uint64_t seed) : random_(make_seeded_random(seed)), label_(below(3) == 0 ? kLabel : 0) {
    const size_t count = 3 + below(6), rooms = 1 + below(4);
    Place place;
    for (size_t i = 0; i < count; ++i) {
      if (i < 3 || below(4) > 0) {
        const size_t room = below(2) == 0 ? 0 : below(rooms);
        place = {.domains = {room, room * 3 + below(3)}, .machine = i};
      }
      places_.push_back(place);
      all.push_back(server(i + 1));
      all.back().domain = Domain(std::to_string(place.domains[0]) + "/" + std::to_string(place.domains[1]),
                                 std::to_string(place.machine));
      all.back().labels = below(2) == 0 ? 1U << kLabel : 0;
      all.back().several_disks = below(3) == 0;
    }
  }
  size_t below(size_t end) { return random_->below(end); }
  uint8_t label() const { return label_; }

  // ---- grades, from the documented priorities; lower is better
  using Grade = std::array<int, 6>;
  bool crowds_a_machine(const Placement& parts) const { return std::ranges::max(tally(parts).machines) > 2; }
  int fatal_levels(const Placement& parts) const {
    return static_cast<int>(std::ranges::count_if(tally(parts).domains,
                                                  [](const Counts& domains) { return std::ranges::max(domains) > 2; }));
  }
  Grade grade_of_parts(const Placement& parts) const {
    const Tally found = tally(parts);
    int on_one_disk = 0;
    for (size_t i = 0; i < all.size(); ++i)
      on_one_disk += found.servers[i] > 1 && !all[i].several_disks ? 1 : 0;
    return {crowds_a_machine(parts), fatal_levels(parts),  found.unlabelled,
            -used(found.machines),   -used(found.servers), on_one_disk};
  }
  Grade grade_of_copies(const Placement& copies) const {
    const Tally found = tally(copies);
    return {-used(found.servers), -used(found.machines), found.unlabelled, -used(found.domains[0]),
            -used(found.domains[1])};
  }
  // Tries all ways to add `count` servers to `some`.
  Grade best(size_t count, Grade (RandomLayout::*grade)(const Placement&) const, Placement some = {}) const {
    if (count == 0) return (this->*grade)(some);
    Grade least = {INT32_MAX};
    some.push_back(some.empty() ? 0 : some.back());
    for (; some.back() < all.size(); ++some.back()) {
      if (std::ranges::count(some, some.back()) <= 2) least = std::min(least, best(count - 1, grade, some));
    }
    return least;
  }

  // ---- chunks
  Placement any_parts() {
    Placement parts;
    while (parts.size() < kFourPlusTwo.parts()) {
      parts.push_back(below(all.size()));
      if (crowds_a_machine(parts)) parts.pop_back();
    }
    return parts;
  }
  Placement any_copies(size_t count) {
    Placement copies;
    while (copies.size() < count) {
      if (const size_t next = below(all.size()); std::ranges::count(copies, next) == 0) copies.push_back(next);
    }
    return copies;
  }
  RepairChunk chunk(const Placement& placement, std::optional<Code> code) const {
    RepairChunk made{.goal = Goal(static_cast<uint8_t>(placement.size()), label_), .code = code};
    for (const size_t index : placement)
      made.replicas.push_back({.server = all[index].server});
    return made;
  }
  // Carries out the next step of repair. False if there is none.
  bool repair(Placement& placement, std::optional<Code> code) {
    const std::array chunks = {chunk(placement, code)};
    const RepairPlan plan = plan_repair(RepairRules(ClusterView(all)), chunks, {}, random_->next_u64());
    if (plan.steps.empty()) return false;
    const RepairStep& step = plan.steps.front();
    size_t& moved = code ? placement[step.part] : *std::ranges::find(placement, step.replaced.value().value - 1);
    moved = step.target.value - 1;
    return true;
  }
  // Moves a random part to a random server, if rebalancing may.
  void rebalance(Placement& parts) {
    const RepairRules rules{ClusterView(all)};
    const RepairChunk coded = chunk(parts, kFourPlusTwo);
    const auto number = static_cast<uint8_t>(below(parts.size()));
    const size_t to = below(all.size());
    const auto& servers = rules.view().servers();
    if (may_move_part(rules.view(), rules.part_aim(coded), coded, number, servers[to])) parts[number] = to;
  }

  std::vector<ServerView> all;

 private:
  struct Place {
    std::array<size_t, kLevels> domains{};
    size_t machine = 0;
  };
  using Counts = std::array<int, 12>;
  struct Tally {
    std::array<Counts, kLevels> domains{};
    Counts machines{}, servers{};
    int unlabelled = 0;
  };
  static int used(const Counts& counts) { return static_cast<int>(std::ssize(counts) - std::ranges::count(counts, 0)); }
  Tally tally(const Placement& placement) const {
    Tally found;
    for (const size_t index : placement) {
      for (size_t level = 0; level < kLevels; ++level)
        ++found.domains[level][places_[index].domains[level]];
      ++found.machines[places_[index].machine];
      ++found.servers[index];
      found.unlabelled += all[index].has_label(label_) ? 0 : 1;
    }
    return found;
  }

  std::unique_ptr<Random> random_;
  uint8_t label_;
  std::vector<Place> places_;
};

TEST(RandomLayouts, NewAndMovedPartsGetTheBestPlacement) {
  for (uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    RandomLayout layout(seed);
    const RandomLayout::Grade best = layout.best(kFourPlusTwo.parts(), &RandomLayout::grade_of_parts);
    RandomLayout::Placement parts;
    for (const ServerId id : plan_parts(ClusterView(layout.all), kFourPlusTwo, layout.label(), seed))
      parts.push_back(id.value - 1);
    ASSERT_EQ(layout.grade_of_parts(parts), best);
    ASSERT_FALSE(layout.repair(parts, kFourPlusTwo));

    parts = layout.any_parts();
    for (int moves = 0; layout.repair(parts, kFourPlusTwo); ++moves)
      ASSERT_LT(moves, kMovesMax);
    ASSERT_EQ(layout.grade_of_parts(parts), best);
  }
}

TEST(RandomLayouts, MovedCopiesGetTheBestPlacement) {
  for (uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    RandomLayout layout(seed);
    RandomLayout::Placement copies = layout.any_copies(std::min(2 + layout.below(3), layout.all.size()));
    for (int moves = 0; layout.repair(copies, std::nullopt); ++moves)
      ASSERT_LT(moves, kMovesMax);
    ASSERT_EQ(layout.grade_of_copies(copies), layout.best(copies.size(), &RandomLayout::grade_of_copies));
  }
}

TEST(RandomLayouts, FullServersMaintenanceAndRebalancingNeverUndoMoves) {
  for (uint64_t seed = 0; seed < kLayouts / 5; ++seed) {
    SCOPED_TRACE(seed);
    RandomLayout layout(seed);
    RandomLayout::Placement parts = layout.any_parts();
    int moves = 0;
    for (int round = 0; round < 60; ++round) {
      ServerView& changed = layout.all[layout.below(layout.all.size())];
      changed.free_bytes = layout.below(4) == 0 ? 0 : 100 * kGiB;
      changed.accepts_chunks = layout.below(4) > 0;
      const int fatal_levels = layout.fatal_levels(parts);
      moves += layout.repair(parts, kFourPlusTwo) ? 1 : 0;
      layout.rebalance(parts);
      ASSERT_LE(layout.fatal_levels(parts), fatal_levels);
      ASSERT_FALSE(layout.crowds_a_machine(parts));
    }
    ASSERT_LT(moves, kMovesMax / 2);
  }
}

TEST(RandomLayouts, MovesEndAlsoIfDomainsAreMissingOrContradictTheMachines) {
  const std::array<std::string, 6> paths = {"", "a", "b", "c", "a/1", "b/1/x"};
  for (uint64_t seed = 0; seed < kLayouts; ++seed) {
    SCOPED_TRACE(seed);
    RandomLayout layout(seed);
    for (ServerView& one : layout.all)
      one.domain = Domain(paths[layout.below(paths.size())], std::to_string(layout.below(6)));
    RandomLayout::Placement parts = layout.any_parts(), copies = layout.any_copies(3);
    for (int moves = 0; layout.repair(parts, kFourPlusTwo) || layout.repair(copies, std::nullopt); ++moves)
      ASSERT_LT(moves, kMovesMax);
  }
}

}  // namespace
}  // namespace cairn
