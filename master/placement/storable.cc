#include "master/placement/storable.h"

#include <algorithm>
#include <functional>
#include <map>
#include <numeric>
#include <ranges>

namespace cairn {

namespace {

// The bytes that fit if each byte goes into `copies` different rooms. Afterwards, only the rooms that are larger than
// the result have space left.
uint64_t fitting_bytes(std::vector<uint64_t> rooms, size_t copies) {
  std::erase(rooms, 0);
  if (rooms.size() < copies) return 0;
  std::ranges::sort(rooms, std::greater<>());
  uint64_t rest = std::reduce(rooms.begin(), rooms.end());
  size_t larger = 0;  // rooms with more space than all others can match get a copy of everything
  while (larger + 1 < copies && rooms[larger] > (rest - rooms[larger]) / (copies - 1 - larger))
    rest -= rooms[larger++];
  return rest / (copies - larger);
}

// Fills the servers with copies in different groups, until too few groups have space. Returns the bytes that fit.
// `group_of` names a server's group; 0: the server is alone.
uint64_t fill(std::vector<PlacedRoom>& servers, size_t copies, const std::function<uint64_t(const Domain&)>& group_of) {
  std::map<uint64_t, uint64_t> shared;
  std::vector<uint64_t> rooms;
  for (const PlacedRoom& server : servers) {
    const uint64_t group = group_of(*server.domain);
    (group == 0 ? rooms.emplace_back() : shared[group]) += server.bytes;
  }
  std::ranges::copy(shared | std::views::values, std::back_inserter(rooms));
  const uint64_t written = fitting_bytes(std::move(rooms), copies);
  if (written == 0) return 0;
  for (PlacedRoom& server : servers) {
    const uint64_t group = group_of(*server.domain);
    const uint64_t room = group == 0 ? server.bytes : shared[group];
    // The servers of a group are drawn by their free space, so each keeps its share of the group's rest.
    server.bytes = room <= written ? 0 : static_cast<uint64_t>(__uint128_t{server.bytes} * (room - written) / room);
  }
  return written;
}

}  // namespace

uint64_t storable_bytes(std::vector<PlacedRoom> servers, Goal goal, uint32_t min_copies) {
  const uint32_t copies_max = std::max<uint32_t>(goal.copies(), 1);
  size_t levels = 0;
  for (const PlacedRoom& server : servers)
    levels = std::max(levels, server.domain->places().size());
  uint64_t total = 0;
  for (uint32_t copies = copies_max; copies >= std::clamp<uint32_t>(min_copies, 1, copies_max); --copies) {
    for (size_t level = 0; level < levels; ++level) {
      const auto place = [level](const Domain& of) { return level < of.places().size() ? of.places()[level] : 0; };
      total += fill(servers, copies, place);
    }
    total += fill(servers, copies, &Domain::machine);
    total += fill(servers, copies, [](const Domain&) { return 0; });
  }
  return total;
}

}  // namespace cairn
