#include "tests/sim/survival/ground_truth.h"

#include <algorithm>
#include <bit>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/coding/code.h"

namespace cairn::survival {

std::string Unit::plural() const {
  if (kind == kDomain) return fmt::format("domains of level {}", level);
  return kind == kDisk ? "disks" : kind == kServer ? "chunkservers" : "machines";
}

std::string Unit::around(const Place& place) const {
  if (kind == kDisk) return "disk" + std::to_string(place.disk);
  if (kind == kServer) return "server" + std::to_string(place.server);
  if (kind == kMachine) return "machine" + std::to_string(place.machine);
  size_t end = 0;
  for (size_t names = 0; names < level && end != std::string::npos; ++names)
    end = place.domain.find('/', end + 1);
  return place.domain.substr(0, end);
}

bool Loss::hits(const Place& place) const {
  const std::string name = unit.around(place);
  return name.empty() || names.contains(name);
}

std::string Loss::text() const {
  return names.empty() ? "any domain" : fmt::format("{}", fmt::join(names, ", "));
}

bool PlacedChunk::survives(const Loss& loss) const {
  const auto is_left = [&](const std::vector<Place>& places) {
    return std::ranges::any_of(places, [&](const Place& place) { return !loss.hits(place); });
  };
  return static_cast<size_t>(std::ranges::count_if(pieces, is_left)) >= pieces_needed;
}

std::string PlacedChunk::text() const {
  std::string text = fmt::format("chunk {} (goal {}{}) is on", id.value, name_of_cold_goal(goal),
                                 goal.label() != 0 ? " with a label" : "");
  for (const std::vector<Place>& places : pieces) {
    for (const Place& place : places)
      text += fmt::format(" [disk{} server{} machine{} '{}']", place.disk, place.server, place.machine, place.domain);
  }
  return text;
}

WeakestChunk weakest(const PlacedChunk& chunk, Unit unit) {
  WeakestChunk found{.chunk = &chunk, .survived = -1, .fatal = {.unit = unit}};
  if (!chunk.is_readable()) return found;
  // A set of units is a mask, with one bit for each of `names`. Other units have no piece of this chunk.
  std::vector<std::string> names;
  std::vector<uint32_t> holders;
  for (const std::vector<Place>& places : chunk.pieces) {
    uint32_t& mask = holders.emplace_back(0);
    for (const Place& place : places) {
      std::string name = unit.around(place);
      if (name.empty()) continue;
      const auto bit = static_cast<size_t>(std::ranges::find(names, name) - names.begin());
      if (bit == names.size()) names.push_back(std::move(name));
      mask |= 1u << bit;
    }
  }
  const uint32_t all = (1u << names.size()) - 1;
  uint32_t fatal = all;
  for (uint32_t lost = 0; lost < all; ++lost) {
    if (std::popcount(lost) >= std::popcount(fatal)) continue;
    const auto left = std::ranges::count_if(holders, [lost](uint32_t mask) { return (mask & ~lost) != 0; });
    if (static_cast<size_t>(left) < chunk.pieces_needed) fatal = lost;
  }
  for (size_t bit = 0; bit < names.size(); ++bit) {
    if ((fatal >> bit & 1) != 0) found.fatal.names.insert(names[bit]);
  }
  found.survived = std::max(std::popcount(fatal), 1) - 1;
  return found;
}

WeakestChunk weakest(std::span<const PlacedChunk> chunks, Unit unit) {
  WeakestChunk found = weakest(chunks.front(), unit);
  for (const PlacedChunk& chunk : chunks.subspan(1)) {
    WeakestChunk other = weakest(chunk, unit);
    if (other.survived < found.survived) found = std::move(other);
  }
  return found;
}

std::vector<PlacedChunk> only_in(std::span<const Place> places, std::vector<PlacedChunk> chunks) {
  for (PlacedChunk& chunk : chunks) {
    for (std::vector<Place>& piece : chunk.pieces)
      std::erase_if(piece, [&](const Place& place) { return std::ranges::find(places, place) == places.end(); });
    std::erase(chunk.pieces, std::vector<Place>());
  }
  return chunks;
}

std::set<std::string> units_around(std::span<const Place> places, Unit unit) {
  std::set<std::string> names;
  for (const Place& place : places)
    names.insert(unit.around(place));
  names.erase("");
  return names;
}

}  // namespace cairn::survival
