#include "master/survival/shortfalls.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <ranges>
#include <utility>

#include "common/base/quantity.h"
#include "common/coding/code.h"
#include "common/proto/warnings.h"
#include "master/survival/best_spreads.h"

namespace cairn {

namespace {

using Presence = JudgedServer::Presence;

// Such as "chunkserver a:9410 and 2 others". Empty if no server matches.
std::string name_servers(const SurvivalFacts& facts, auto matches) {
  std::string first;
  size_t count = 0;
  for (const auto& [id, server] : facts.layout.servers()) {
    if (matches(id, server) && count++ == 0) first = "chunkserver " + server.address;
  }
  return count > 1 ? fmt::format("{} and {} other{}", first, count - 1, count > 2 ? "s" : "") : first;
}

class ShortfallFinder {
 public:
  explicit ShortfallFinder(const SurvivalFacts& facts) : facts_(facts) {}

  Judgement find() {
    for (const auto& [packed, amount] : facts_.recorded)
      sort_in(Spread::unpack(packed), amount);
    tell_lacking();
    tell_absent();
    for (const auto& [key, misplaced] : misplaced_)
      tell_misplaced(Goal::from_byte(key.first), key.second, misplaced);
    return std::move(out_);
  }

 private:
  struct Misplaced {
    ChunkAmount amount;
    uint8_t fatal = UINT8_MAX;
  };

  const Spread& best(Goal goal, Takers takers) {
    const auto [known, is_new] = best_.try_emplace({goal.byte(), takers});
    if (is_new) known->second = best_spread(facts_.view, facts_.layout, goal, takers);
    return known->second;
  }
  const Spread& promised(Goal goal) {
    const auto [known, is_new] = promised_.try_emplace(goal.byte());
    if (is_new) known->second = promised_spread(facts_, goal);
    return known->second;
  }
  bool can_add_to(const Spread& spread) {
    const uint8_t has = spread.fatal[Spread::kPiece];
    return has > 0 && best(spread.goal, Takers::kWithRoom).fatal[Spread::kPiece] > has;
  }

  // kPiece stands for disks.
  std::optional<size_t> broken_promise(const Spread& spread) {
    for (const size_t kind : kinds_) {
      if (spread.fatal.at(kind) < promised(spread.goal).fatal.at(kind)) return kind;
    }
    const bool doubled = spread.fatal[Spread::kPiece] > spread.fatal[Spread::kServer];
    if (doubled && facts_.layout.would_parts_be_apart() && !facts_.layout.are_parts_apart()) return Spread::kPiece;
    return std::nullopt;
  }

  void sort_in(const Spread& spread, const ChunkAmount& amount) {
    if (spread.fatal[Spread::kPiece] == 0) return lost_.add(amount);
    if (spread.lacks_pieces()) return (can_add_to(spread) ? restored_ : stuck_).add(amount);
    const std::optional<size_t> kind = broken_promise(spread);
    if (!kind) return;
    Misplaced& misplaced = misplaced_[{spread.goal.byte(), *kind}];
    misplaced.amount.add(amount);
    misplaced.fatal = std::min(misplaced.fatal, spread.fatal.at(std::max(*kind, Spread::kServer)));
  }

  void note(const ChunkAmount& amount, uint64_t& total_bytes, std::string_view what) {
    if (amount.chunks == 0) return;
    total_bytes += amount.bytes;
    out_.survival.below_goal = true;
    out_.survival.notes.push_back(fmt::format("{} {}", human_bytes(amount.bytes), what));
  }

  void tell_lacking() {
    uint64_t& bytes = out_.survival.lacking_bytes;
    note(lost_, bytes, "has no intact copy, or too few intact parts: 'cairn fsck' names the files");
    note(restored_, bytes, "has fewer copies or parts than its goal: Cairn is adding them");
    note(stuck_, bytes,
         "has fewer copies or parts than its goal, and Cairn cannot add them: too few chunkservers are up and have "
         "free space; start or add some, or delete files");
    out_.survival.repairing = restored_.chunks > 0;
  }

  void tell_absent() {
    const auto is_down = [](ServerId, const JudgedServer& server) {
      return server.presence == Presence::kDown || server.presence == Presence::kDownAndRead;
    };
    const auto is_given_up = [](const ServerView& server) { return server.health == ServerHealth::kDead; };
    const auto is_repairable = [this](uint64_t packed) {
      return Spread::unpack(packed).lacks_pieces() && can_add_to(Spread::unpack(packed));
    };
    const bool possible = std::ranges::any_of(facts_.down.left | std::views::keys, is_repairable);
    const bool repairing = possible && std::ranges::any_of(facts_.view.servers(), is_given_up);
    const char* remedy = repairing  ? "Cairn is copying the data elsewhere"
                         : possible ? "Cairn waits for a return, and later copies the data elsewhere"
                                    : "Cairn cannot copy the data elsewhere, so start what is down";
    const std::string down = name_servers(facts_, is_down);
    note(facts_.down.lacking, out_.survival.away_bytes,
         fmt::format("has fewer copies or parts than its goal without {}: {}", down, remedy));
    out_.survival.repairing = out_.survival.repairing || (repairing && facts_.down.lacking.chunks > 0);

    const auto is_unread = [](ServerId, const JudgedServer& server) {
      return server.presence != Presence::kPresent && server.presence != Presence::kDownAndRead;
    };
    if (!facts_.layout.has_unread_absent() || facts_.recorded.empty()) return;
    out_.survival.notes.push_back(fmt::format("the numbers may be too low until the chunks of {} have been checked",
                                              name_servers(facts_, is_unread)));
  }

  enum class Obstacle : uint8_t { kNone, kLayout, kDowntime, kSpace };
  Obstacle obstacle_to_move(Goal goal, size_t kind, uint8_t fatal) {
    const auto helps = [&](Takers takers) { return best(goal, takers).fatal.at(kind) > fatal; };
    if (!helps(Takers::kAll)) return Obstacle::kLayout;
    if (!helps(Takers::kUp)) return Obstacle::kDowntime;
    return helps(Takers::kWithToSpare) ? Obstacle::kNone : Obstacle::kSpace;
  }

  std::string remedy_for(Obstacle obstacle) const {
    const auto is_away = [this](ServerId id, const JudgedServer&) {
      const ServerView* server = facts_.view.find(id);
      return server != nullptr && !server->draining && !server->takes_chunks();
    };
    switch (obstacle) {
      case Obstacle::kLayout:
        return std::string(kTooFewDomains);
      case Obstacle::kDowntime:
        return fmt::format("a better place needs {}: end the downtime, or add another", name_servers(facts_, is_away));
      case Obstacle::kSpace:
        return "the better places are full: add disks there, or delete files";
      case Obstacle::kNone:
        break;
    }
    return "Cairn is moving them, except in chunks that are being written";
  }

  // Downtime only gives a note: a silent server has its own warning, and announced maintenance must have none.
  void tell_misplaced(Goal goal, size_t kind, const Misplaced& misplaced) {
    const auto shares_disk = [](ServerId, const JudgedServer& server) {
      return server.presence == Presence::kPresent && !server.parts_apart;
    };
    const bool on_disks = kind == Spread::kPiece;
    const Obstacle obstacle = on_disks ? Obstacle::kNone : obstacle_to_move(goal, kind, misplaced.fatal);
    if (obstacle == Obstacle::kNone && !on_disks) out_.movable_chunks += misplaced.amount.chunks;
    Survival& survival = out_.survival;
    survival.repairing = survival.repairing || obstacle == Obstacle::kNone;
    survival.below_goal = true;
    survival.misplaced_bytes += misplaced.amount.bytes;
    const std::string remedy =
        on_disks ? name_servers(facts_, shares_disk) + " will move them to different disks, if these have free space"
                 : remedy_for(obstacle);
    Warning warning = make_warning(
        WarningCode::kDataMisplaced,
        fmt::format("{}{} with goal {} does not survive the loss of {}, because its {} are too close together",
                    on_disks ? "up to " : "", human_bytes(misplaced.amount.bytes), name_of_cold_goal(goal),
                    facts_.layout.name_of(kind, misplaced.fatal), code_of(goal) ? "parts" : "copies"),
        remedy);
    if (obstacle == Obstacle::kDowntime) {
      survival.notes.push_back(warning.text + ": " + remedy);
    } else {
      out_.warnings.push_back(std::move(warning));
    }
  }

  const SurvivalFacts& facts_;
  const std::vector<size_t> kinds_ = promised_kinds(facts_);
  std::map<std::pair<uint8_t, Takers>, Spread> best_;  // by Goal::byte()
  std::map<uint8_t, Spread> promised_;                 // likewise
  ChunkAmount lost_, restored_, stuck_;
  std::map<std::pair<uint8_t, size_t>, Misplaced> misplaced_;  // by Goal::byte() and kind
  Judgement out_;
};

}  // namespace

// A server without a domain may be anywhere, so then nothing is promised about domains.
std::vector<size_t> promised_kinds(const SurvivalFacts& facts) {
  std::vector<size_t> kinds{facts.view.is_one_machine() ? Spread::kServer : Spread::kMachine};
  const auto is_unnamed = [](const ServerView& server) { return server.domain.places().empty(); };
  if (std::ranges::none_of(facts.view.servers(), is_unnamed))
    kinds.insert(kinds.end(), facts.layout.domain_kinds().begin(), facts.layout.domain_kinds().end());
  return kinds;
}

Spread promised_spread(const SurvivalFacts& facts, Goal goal) {
  Spread promised = best_spread(facts.view, facts.layout, goal, Takers::kAll);
  if (goal.label() != 0 &&
      !std::ranges::all_of(facts.layout.servers() | std::views::values, &JudgedServer::labels_known))
    return {.goal = goal};
  if (!code_of(goal) || promised.lacks_pieces()) return promised;
  const Spread of_two_copies = best_spread(facts.view, facts.layout, Goal(2), Takers::kAll);
  for (size_t kind = Spread::kDomain; kind < Spread::kKinds; ++kind)
    promised.fatal.at(kind) = of_two_copies.fatal.at(kind);
  return promised;
}

Judgement judge_shortfalls(const SurvivalFacts& facts) {
  return ShortfallFinder(facts).find();
}

}  // namespace cairn
