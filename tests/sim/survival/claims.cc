#include "tests/sim/survival/claims.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>

#include "tests/sim/faults/healing.h"
#include "tests/sim/survival/promises.h"

namespace cairn::survival {

namespace {

// The copies of the goal under which the status lists the chunk apart, or 0.
uint8_t group_of(const PlacedChunk& chunk) {
  return !chunk.is_coded() && chunk.goal.copies() < MasterSettings{}.default_goal ? chunk.goal.copies() : 0;
}

std::vector<PlacedChunk> in_group(std::vector<PlacedChunk> chunks, uint8_t group) {
  std::erase_if(chunks, [group](const PlacedChunk& chunk) { return group_of(chunk) != group; });
  return chunks;
}

// The levels of domains that the status must list.
bool is_listed(size_t level, const std::vector<Place>& places) {
  const Unit domain{Unit::kDomain, level};
  const Unit member{units_around(places, {Unit::kMachine}).size() > 1 ? Unit::kMachine : Unit::kServer};
  std::map<std::string, std::set<std::string>> members;
  for (const Place& place : places) {
    if (!place.domain.empty()) members[domain.around(place)].insert(member.around(place));
  }
  const size_t wider = level == 1 ? 1 : units_around(places, {Unit::kDomain, level - 1}).size();
  return members.size() > wider && std::ranges::any_of(members, [](const auto& one) { return one.second.size() > 1; });
}

// The status then counts disks like machines, although the drained chunkserver has no data.
bool shares_disk_with_drained(const std::vector<Place>& places, const std::vector<Place>& takers) {
  const auto doubles = [](const std::vector<Place>& all) {
    return all.size() - units_around(all, {Unit::kDisk}).size();
  };
  return doubles(places) > doubles(takers);
}

const PlacedChunk* broken_by(const Loss& stop, const std::vector<PlacedChunk>& chunks) {
  const auto found =
      std::ranges::find_if(chunks, [&](const PlacedChunk& one) { return one.is_readable() && !one.survives(stop); });
  return found == chunks.end() ? nullptr : &*found;
}

std::vector<Place> takers_of(const Scene& scene) {
  std::vector<Place> takers = scene.servers.readable();
  std::erase_if(takers, [&scene](const Place& place) { return scene.servers.is_draining(place.server); });
  return takers;
}

}  // namespace

// One number of the status.
struct Claims::Claim {
  uint8_t group = 0;  // as group_of()
  Unit unit;
  int survived = 0;  // as in WeakestChunk

  std::string text() const {
    const std::string data = group == 0 ? "the data" : fmt::format("data with goal {}", group);
    return survived < 0 ? data + " is unreadable" : fmt::format("{} survives any {} {}", data, survived, unit.plural());
  }
  bool is_about(uint8_t of_group, Unit of) const { return group == of_group && unit == of; }
  // Nullopt if no chunk is in its group.
  std::optional<int> truth(const std::vector<PlacedChunk>& all) const {
    const std::vector<PlacedChunk> chunks = in_group(all, group);
    return chunks.empty() ? std::nullopt : std::optional(weakest(chunks, unit).survived);
  }
  std::string weakest_text(const std::vector<PlacedChunk>& all) const {
    const std::vector<PlacedChunk> chunks = in_group(all, group);
    const WeakestChunk found = weakest(chunks, unit);
    return found.chunk->text() + ", and " +
           (found.survived < 0 ? "is unreadable" : "is lost with " + found.fatal.text());
  }
};

std::vector<Claims::Claim> Claims::claims_in(const Survival& survival) {
  std::vector<Claim> claims;
  const auto add = [&claims](uint8_t group, const Losses& losses) {
    const auto claim = [&](Unit unit, int count) { claims.push_back({group, unit, losses.readable ? count : -1}); };
    claim({Unit::kDisk}, losses.disks);
    claim({Unit::kServer}, losses.chunkservers);
    claim({Unit::kMachine}, losses.machines);
    for (const DomainLosses& domains : losses.domains)
      claim({Unit::kDomain, domains.level}, domains.count);
  };
  add(0, survival.losses);
  for (const GoalLosses& apart : survival.apart)
    add(apart.goal.copies(), apart.losses);
  return claims;
}

// Repair goes on while the question is under way, so a claim may be true of the moment before or after it.
std::vector<Claims::Claim> Claims::check(const Numbers& without, const Loss& away) {
  if (!scene_.cluster.leading_master()) return {};
  const std::vector<PlacedChunk> stored = scene_.stored_chunks();
  StatusRequest request{.sessions_max = 1};
  for (size_t server : without)
    request.without.push_back(scene_.id_of(server));
  const Result<StatusReply> status = scene_.ask_leader(std::move(request));
  if (!status || !scene_.cluster.leading_master()) return {};
  const Survival survival = status->survival.value_or(Survival());
  std::optional<std::vector<Place>> places = scene_.servers.readable_or_undiscovered(status->servers);
  if (!survival.known || !places) {
    scene_.tell("status: " + (survival.known ? "a chunkserver is restarting" : survival.unknown_because));
    scene_.count(survival.known ? "answers: not judged, during a restart" : "answers: not known");
    return {};
  }
  scene_.count(!without.empty()     ? "answers: judged, without some chunkservers"
               : survival.repairing ? "answers: judged, during repair"
                                    : "answers: judged, others");
  std::erase_if(*places, [&](const Place& place) { return without.contains(place.server) || away.hits(place); });
  const std::vector<PlacedChunk> before = only_in(*places, stored);
  std::vector<Claim> claims = claims_in(survival);
  for (const Claim& claim : claims) {
    const auto is_true = [&](const std::vector<PlacedChunk>& chunks) {
      return claim.survived <= claim.truth(chunks).value_or(claim.survived);
    };
    if (is_true(before) || is_true(only_in(*places, scene_.stored_chunks()))) continue;
    scene_.fail(fmt::format("the status claims that {}{}, but {}", claim.text(),
                            without.empty() ? "" : " without " + loss_of(without).text(), claim.weakest_text(before)));
  }
  if (*places != scene_.servers.readable()) claims.clear();
  return claims;
}

void Claims::check_status(const Numbers& without) {
  check(without);
}

void Claims::check_status_during(const Loss& away) {
  check({}, away);
}

std::optional<Loss> Claims::draw_claimed_loss() {
  std::vector<Claim> claims = check({});
  if (claims.empty()) return std::nullopt;
  const std::vector<PlacedChunk> all = scene_.chunks();
  std::erase_if(claims, [&](const Claim& one) { return one.survived < 1 || one.truth(all) < one.survived; });
  if (claims.empty()) return std::nullopt;
  const Claim claim = scene_.any_of(claims);
  const std::vector<PlacedChunk> chunks = in_group(all, claim.group);
  const bool worst = scene_.random->chance(3, 4);
  // Both have more names than the claim.
  Loss loss =
      worst ? weakest(chunks, claim.unit).fatal : Loss{claim.unit, units_around(scene_.servers.readable(), claim.unit)};
  while (std::ssize(loss.names) > claim.survived)
    loss.names.erase(scene_.any_of(loss.names));
  scene_.tell(fmt::format("trial: {}, so {} may be lost", claim.text(), loss.text()));
  scene_.count(fmt::format("losses tried: {} {}", claim.survived, claim.unit.plural()));
  return loss;
}

// As `cairn ok-to-stop` does.
Result<bool> Claims::ask_to_stop(const Numbers& stopping) {
  CheckStopRequest request;
  for (size_t server : stopping)
    request.servers.push_back(scene_.id_of(server));
  for (ServerId server : request.servers) {
    request.server = server;
    const Result<CheckStopReply> reply = scene_.ask_leader(request);
    if (!reply) return reply.error();
    CHECK(reply->last);  // the chunks are few
    if (reply->unreadable + reply->unwritable > 0 || reply->takers_left < reply->takers_needed) return false;
    if (!reply->inodes.empty()) return false;
  }
  return true;
}

// Unlike the status, this answer has no excuse for a chunkserver that has just ended.
bool Claims::allows_stop(const Numbers& stopping) {
  if (!scene_.cluster.leading_master()) return false;
  const Loss stop = loss_of(stopping);
  // A server that the leader has not heard yet serves no client, so its stop takes nothing away.
  const bool serve =
      std::ranges::all_of(stopping, [this](size_t server) { return scene_.servers.is_registered(server); });
  const std::vector<PlacedChunk> before = scene_.chunks();
  const bool allowed = ask_to_stop(stopping).value_or(false) && scene_.cluster.leading_master();
  scene_.tell(fmt::format("{} {} stop", stop.text(), allowed ? "may" : "must not"));
  scene_.count(allowed ? "stops: allowed" : "stops: refused");
  if (!allowed) return false;
  const std::vector<PlacedChunk> after = scene_.chunks();
  const PlacedChunk* broken = broken_by(stop, after);
  if (broken && serve && broken_by(stop, before))
    scene_.fail(fmt::format("{} may stop, but {}", stop.text(), broken->text()));
  return serve && broken == nullptr;
}

std::string Claims::compare_exactly(const Survival& survival, const std::vector<PlacedChunk>& chunks) {
  const std::vector<Place> places = scene_.servers.readable();
  const std::vector<Place> takers = takers_of(scene_);
  std::vector<Unit> units = {{Unit::kDisk}, {Unit::kServer}, {Unit::kMachine}};
  for (size_t level = 1; level <= kLevelsMax; ++level) {
    if (is_listed(level, places)) units.push_back({Unit::kDomain, level});
  }
  const bool parts_lack_machines = is_second_machine_drained(places, takers);
  const std::vector<Claim> claims = claims_in(survival);
  for (const Unit unit : units) {
    std::map<uint8_t, int> promised_to_group;
    for (const PlacedChunk& chunk : chunks) {
      const int promised = chunk.is_coded() && parts_lack_machines ? 0 : promised_losses(chunk.goal, unit, takers);
      int& to_group = promised_to_group.try_emplace(group_of(chunk), promised).first->second;
      to_group = std::min(to_group, promised);
      if (weakest(chunk, unit).survived < promised)
        return fmt::format("the layout allows the loss of {} {}, but {}", promised, unit.plural(), chunk.text());
    }
    for (const auto& [group, promised] : promised_to_group) {
      const auto claim = std::ranges::find_if(claims, [&](const Claim& one) { return one.is_about(group, unit); });
      if (claim == claims.end()) return fmt::format("the status omits the {} for group {}", unit.plural(), group);
      // The masters know no replica's disk.
      if (unit.kind == Unit::kDisk && shares_disk_with_drained(places, takers)) continue;
      if (claim->survived < (unit.kind == Unit::kDisk ? promised : claim->truth(chunks)))
        return fmt::format("the status claims only that {}, but {}", claim->text(), claim->weakest_text(chunks));
    }
  }
  const auto fits = [&](const PlacedChunk& chunk) {
    return needs_no_warning(chunk.goal, takers) && !(chunk.is_coded() && parts_lack_machines);
  };
  if (survival.below_goal && std::ranges::all_of(chunks, fits))
    return fmt::format("the status warns without a reason: {} bytes lack copies, {} are away, {} are misplaced",
                       survival.lacking_bytes, survival.away_bytes, survival.misplaced_bytes);
  return {};
}

std::string Claims::compare_calm() {
  if (!scene_.cluster.leading_master()) return "no master leads";
  const Result<StatusReply> status = scene_.ask_leader(StatusRequest{.sessions_max = 1});
  if (!status) return "the status fails: " + status.error().message();
  const Survival survival = status->survival.value_or(Survival());
  if (!survival.known) return "the answer is not known: " + survival.unknown_because;
  const std::vector<PlacedChunk> chunks = scene_.chunks();
  const std::string difference = compare_exactly(survival, chunks);
  if (!difference.empty()) return difference;
  const std::vector<Place> places = scene_.servers.readable();
  const size_t min_copies = std::max<size_t>(scene_.settings.default_min_copies, scene_.files.highest_min_copies());
  return find_unhealed(scene_.cluster, *status, places.size(),
                       explained_warnings(chunks, places, takers_of(scene_), min_copies));
}

Loss loss_of(const Numbers& servers) {
  Loss loss{.unit = {Unit::kServer}};
  for (size_t server : servers)
    loss.names.insert(loss.unit.around({.server = server}));
  return loss;
}

}  // namespace cairn::survival
