#include "master/placement/storable.h"

#include <algorithm>
#include <functional>

namespace cairn {

uint64_t storable_bytes(std::vector<uint64_t> rooms, Goal goal, uint32_t min_copies) {
  std::erase(rooms, 0);
  std::ranges::sort(rooms, std::greater<>());
  const uint32_t copies_max = std::max<uint32_t>(goal.copies(), 1);
  size_t copies = std::min<size_t>(copies_max, rooms.size());
  const size_t copies_min = std::clamp<uint32_t>(min_copies, 1, copies_max);
  uint64_t total = 0;
  while (copies >= copies_min) {
    // Servers with more space than all others can match get a copy of everything, and have space left.
    uint64_t rest = 0;
    for (uint64_t room : rooms)
      rest += room;
    size_t larger = 0;
    while (larger + 1 < copies && rooms[larger] > (rest - rooms[larger]) / (copies - 1 - larger))
      rest -= rooms[larger++];
    const uint64_t written = rest / (copies - larger);
    total += written;
    rooms.resize(larger);
    for (uint64_t& room : rooms)
      room -= written;
    copies = larger;
  }
  return total;
}

}  // namespace cairn
