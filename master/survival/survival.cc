#include "master/survival/survival.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <ranges>
#include <set>

#include "common/coding/code.h"
#include "master/survival/best_spreads.h"
#include "master/survival/shortfalls.h"

namespace cairn {

namespace {

void lower(std::optional<Spread>& weakest, const Spread& spread) {
  weakest = weakest ? weaker_of(*weakest, spread) : spread;
}

// The weakest spreads now, by Goal::copies(). A chunk is never weaker in the records than it is without the servers
// that are down, so the census needs no correction for these chunks. Nullopt: only reading the chunks of an absent
// server can tell whether all are readable.
std::map<uint8_t, std::optional<Spread>> weakest_by_goal(const SurvivalFacts& facts) {
  std::map<uint8_t, std::optional<Spread>> weakest;
  std::set<uint8_t> unreadable;
  for (const AmountsBySpread* amounts : {&facts.recorded, &facts.down.left}) {
    for (const uint64_t packed : *amounts | std::views::keys) {
      const Spread spread = Spread::unpack(packed);
      if (spread.fatal[Spread::kPiece] == 0) unreadable.insert(spread.goal.copies());
      lower(weakest[spread.goal.copies()], facts.layout.without_absent(spread));
    }
  }
  for (auto& [copies, spread] : weakest) {
    if (spread && spread->fatal[Spread::kPiece] == 0 && !unreadable.contains(copies)) spread.reset();
  }
  return weakest;
}

uint64_t bytes_with_goal(const AmountsBySpread& amounts, uint8_t copies) {
  uint64_t bytes = 0;
  for (const auto& [packed, amount] : amounts)
    bytes += Spread::unpack(packed).goal.copies() == copies ? amount.bytes : 0;
  return bytes;
}

// Without data nothing is unreadable, even if no chunkserver is up.
Spread spread_of_new_files(const SurvivalFacts& facts) {
  Spread spread = best_spread(facts.view, facts.layout, facts.default_goal, Takers::kUp);
  spread.fatal[Spread::kPiece] = std::max<uint8_t>(spread.fatal[Spread::kPiece], 1);
  return spread;
}

}  // namespace

Judgement judge_survival(const SurvivalFacts& facts) {
  Judgement judgement = judge_shortfalls(facts);
  Survival& survival = judgement.survival;
  const bool apart = facts.layout.are_parts_apart();
  std::optional<Spread> of_most;
  for (const auto& [copies, spread] : weakest_by_goal(facts)) {
    const Goal goal(copies);
    const bool asks_less = Spread{.goal = goal}.fatal_at_goal() < facts.default_goal.copies();
    if (!spread && !asks_less) {
      survival = {.unknown_because = "the masters are still checking the chunks of chunkservers that are or were down",
                  .notes = std::move(survival.notes)};
      return judgement;
    }
    if (!spread) {
      survival.notes.push_back(
          fmt::format("it is not known yet whether all data with goal {} can be read", name_of_cold_goal(goal)));
    } else if (asks_less) {
      const uint64_t bytes = bytes_with_goal(facts.recorded, copies);
      survival.apart.push_back({.goal = goal, .bytes = bytes, .losses = facts.layout.losses_of(*spread, apart)});
    } else {
      lower(of_most, *spread);
    }
  }
  survival.known = true;
  survival.losses = facts.layout.losses_of(of_most ? *of_most : spread_of_new_files(facts), apart);
  return judgement;
}

std::optional<Losses> losses_of_coded(const SurvivalFacts& facts, uint8_t label) {
  const auto weakest = weakest_by_goal(facts);
  Spread spread = best_spread(facts.view, facts.layout, Goal(kFourPlusTwo.number, label), Takers::kWithRoom);
  if (spread.fatal[Spread::kPiece] == 0) return std::nullopt;
  if (!facts.layout.would_parts_be_apart()) spread.fatal[Spread::kPiece] = spread.fatal[Spread::kServer];
  if (const auto stored = weakest.find(kFourPlusTwo.number); stored != weakest.end()) {
    const std::optional<Spread>& of_stored = stored->second;
    if (!of_stored) return std::nullopt;
    spread = weaker_of(spread, *of_stored);
  }
  return facts.layout.losses_of(spread, facts.layout.are_parts_apart());
}

std::string warning_about_coding(const SurvivalFacts& facts, uint8_t label) {
  const Goal goal(kFourPlusTwo.number, label);
  const Spread best = best_spread(facts.view, facts.layout, goal, Takers::kAll);
  const Spread promised = promised_spread(facts, goal);
  for (const size_t kind : promised_kinds(facts)) {
    if (best.fatal.at(kind) >= promised.fatal.at(kind)) continue;
    return fmt::format("coded data will not survive the loss of {}, although copies do: {}",
                       facts.layout.name_of(kind, 1), kTooFewDomains);
  }
  return {};
}

std::string warning_about_leaving(const SurvivalFacts& facts, ServerId server) {
  std::set<uint8_t> goals;
  for (const uint64_t packed : facts.recorded | std::views::keys)
    goals.insert(Spread::unpack(packed).goal.byte());
  std::set<std::string> changes;
  for (const uint8_t byte : goals) {
    const Goal goal = Goal::from_byte(byte);
    const Spread with = best_spread(facts.view, facts.layout, goal, Takers::kAll);
    const Spread without = best_spread(facts.view, facts.layout, goal, Takers::kAll, server);
    if (without.lacks_pieces()) continue;  // the chunks stay on the server
    for (const size_t kind : promised_kinds(facts)) {
      if (without.fatal.at(kind) >= with.fatal.at(kind)) continue;
      changes.insert(fmt::format("data with goal {} will no longer survive the loss of {}", name_of_cold_goal(goal),
                                 facts.layout.name_of(kind, without.fatal.at(kind))));
    }
  }
  return fmt::format("{}", fmt::join(changes, "; "));
}

// Only parts can share a server. The census does not tell which server has two.
std::string warning_about_leaving_disk(const SurvivalFacts& facts, ServerId server, size_t disks_left) {
  const auto judged = facts.layout.servers().find(server);
  if (judged == facts.layout.servers().end() || judged->second.disks.size() < 2 || disks_left > 1) return {};
  std::set<uint8_t> survived;
  for (const uint64_t packed : facts.recorded | std::views::keys) {
    const Spread spread = Spread::unpack(packed);
    const uint8_t together = facts.layout.losses_of(spread, /*parts_apart=*/false).disks;
    if (together < facts.layout.losses_of(spread, /*parts_apart=*/true).disks) survived.insert(together);
  }
  if (survived.empty()) return {};
  return fmt::format(
      "this chunkserver keeps only one disk, so coded data with two parts on it will no longer survive the loss of {}",
      facts.layout.name_of(Spread::kPiece, *survived.begin() + 1U));
}

}  // namespace cairn
