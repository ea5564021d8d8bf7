#include "tests/sim/survival/promises.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/coding/code.h"

namespace cairn::survival {

namespace {

int count_units(std::span<const Place> places, Unit unit) {
  return static_cast<int>(units_around(places, unit).size());
}

// In a cluster on one machine, each chunkserver counts as a machine.
Unit machine_unit(std::span<const Place> takers) {
  return {count_units(takers, {Unit::kMachine}) > 1 ? Unit::kMachine : Unit::kServer};
}

// The units inside each of the `outer` ones.
std::vector<int> units_in_each(std::span<const Place> places, Unit outer, Unit inner) {
  std::map<std::string, std::vector<Place>> groups;
  for (const Place& place : places)
    groups[outer.around(place)].push_back(place);
  std::vector<int> counts;
  for (const auto& [name, group] : groups)
    counts.push_back(count_units(group, inner));
  return counts;
}

bool shares_disks(std::span<const Place> takers) {
  return count_units(takers, {Unit::kDisk}) < std::ssize(takers);
}

bool has_unnamed(std::span<const Place> takers) {
  return std::ranges::any_of(takers, [](const Place& place) { return place.domain.empty(); });
}

bool allows_goal(Goal goal, std::span<const Place> takers) {
  const std::optional<Code> code = code_of(goal);
  if (code) return count_units(takers, machine_unit(takers)) >= code->machines_needed();
  return count_units(takers, {Unit::kServer}) >= goal.copies();
}

// Surviving one domain comes before surviving two machines: it allows only two parts in each domain.
bool has_machine_for_each_part(std::span<const Place> takers) {
  const Unit machine = machine_unit(takers);
  if (count_units(takers, machine) < kPartsMax) return false;
  if (count_units(takers, {Unit::kDomain, 1}) == 0) return true;
  if (has_unnamed(takers)) return false;
  for (size_t level = 1; level <= kLevelsMax; ++level) {
    const std::vector<int> machines = units_in_each(takers, {Unit::kDomain, level}, machine);
    int parts = 0;
    for (int in_domain : machines)
      parts += std::min(in_domain, 2);
    if (machines.size() >= 3) return parts >= kPartsMax;
  }
  return true;
}

int promised_for_parts(Goal goal, Unit unit, std::span<const Place> takers) {
  if (!allows_goal(goal, takers)) return 0;
  if (unit.kind == Unit::kDomain) return count_units(takers, unit) >= 3 ? 1 : 0;
  if (goal.label() == 0 && has_machine_for_each_part(takers)) return 2;
  const bool two_disks_each = std::ranges::min(units_in_each(takers, {Unit::kServer}, {Unit::kDisk})) >= 2;
  return unit.kind == Unit::kDisk && two_disks_each && !shares_disks(takers) ? 2 : 1;
}

int promised_for_copies(Goal goal, Unit unit, std::span<const Place> takers) {
  if (unit.kind == Unit::kDomain && goal.label() != 0) return 0;
  // Different machines are different chunkservers, and have different disks.
  const int units = count_units(takers, unit.kind == Unit::kDomain ? unit : machine_unit(takers));
  return std::clamp<int>(units, 1, goal.copies()) - 1;
}

}  // namespace

bool is_second_machine_drained(std::span<const Place> places, std::span<const Place> takers) {
  return count_units(takers, {Unit::kMachine}) == 1 && count_units(places, {Unit::kMachine}) > 1;
}

bool needs_no_warning(Goal goal, std::span<const Place> takers) {
  for (size_t level = 1; code_of(goal) && level <= kLevelsMax; ++level) {
    if (count_units(takers, {Unit::kDomain, level}) == 2) return false;
  }
  return allows_goal(goal, takers);
}

int promised_losses(Goal goal, Unit unit, std::span<const Place> takers) {
  const bool one_machine = machine_unit(takers).kind == Unit::kServer;
  if (unit.kind == Unit::kMachine && one_machine) return 0;
  if (unit.kind == Unit::kDisk && one_machine && shares_disks(takers)) return 0;
  if (unit.kind == Unit::kDomain && has_unnamed(takers)) return 0;
  return code_of(goal) ? promised_for_parts(goal, unit, takers) : promised_for_copies(goal, unit, takers);
}

std::set<WarningCode> explained_warnings(std::span<const PlacedChunk> chunks, std::span<const Place> places,
                                         std::span<const Place> takers, size_t min_copies) {
  using enum WarningCode;
  std::set<WarningCode> codes;
  if (has_unnamed(places)) codes.insert(kChunkserverWithoutDomain);
  if (shares_disks(places)) codes.insert(kDiskShared);
  const int servers = count_units(takers, {Unit::kServer});
  if (servers < 3) codes.insert(kTooFewChunkservers);
  if (servers < 2) codes.insert(kChunksSingleCopy);
  if (std::cmp_less_equal(servers, min_copies)) codes.insert(kNoSpareChunkserver);
  if (std::cmp_less(servers, min_copies)) codes.insert(kCannotWrite);
  const bool parts_fit = needs_no_warning(kFourPlusTwo.number, takers) && !is_second_machine_drained(places, takers);
  if (!parts_fit) codes.insert(kCodingBlocked);
  for (const PlacedChunk& chunk : chunks) {
    if (chunk.is_coded() && !parts_fit) codes.insert(kDataMisplaced);
    if (allows_goal(chunk.goal, takers)) continue;
    codes.insert({kChunksUnderGoal, kDataMisplaced});
    if (chunk.is_coded()) codes.insert(kChunksSingleCopy);
  }
  return codes;
}

}  // namespace cairn::survival
