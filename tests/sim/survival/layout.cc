#include "tests/sim/survival/layout.h"

#include <array>
#include <fmt/format.h>

namespace cairn::survival {

namespace {
constexpr std::array kRooms = {"aaaabc", "aaabbb", "abcabc", "abab", "aabacb", "abcd", "abcdefghij", "aaaaab"};
}

Layout::Layout(Random& random) : random_(random) {
  machines_ = random.chance(1, 2) ? Machines::kOwn : random.chance(4, 5) ? Machines::kShared : Machines::kOne;
  depth_ = random.below(4);
  directories_ = random.below(3);
  has_labels_ = random.chance(1, 4);
  shares_disks_ = random.chance(1, 4);
  has_unnamed_ = random.chance(1, 5);
  has_short_paths_ = random.chance(1, 5);
  rooms_ = kRooms.at(random.below(kRooms.size()));
  // Six chunkservers have just one part each.
  for (size_t left = random.chance(1, 4) ? 6 : 3 + random.below(kServersMax - 2); left > 0; --left)
    add_server();
}

const ServerPlan& Layout::add_server() {
  ServerPlan server{.machine = is_one_machine() ? 0 : servers_.size()};
  if (machines_ == Machines::kShared && servers_.size() >= 2 && random_.chance(1, 3)) {
    const ServerPlan& neighbor = servers_[random_.below(servers_.size())];
    server.machine = neighbor.machine;
    server.domain = neighbor.domain;
  } else {
    server.domain = draw_domain();
  }
  server.has_label = has_labels_ && (servers_.empty() || random_.chance(1, 2));
  for (size_t left = directories_ != 0 ? directories_ : 1 + random_.below(kDirectoriesMax); left > 0; --left)
    server.disks.push_back(draw_disk(server.machine));
  return servers_.emplace_back(std::move(server));
}

size_t Layout::draw_disk(size_t machine) {
  for (size_t disk = 0; shares_disks_ && disk < machine_of_disk_.size(); ++disk) {
    if (machine_of_disk_[disk] == machine && random_.chance(1, 4)) return disk;
  }
  machine_of_disk_.push_back(machine);
  return machine_of_disk_.size() - 1;
}

// The names of lower levels repeat in each room, as those of real racks do.
std::string Layout::draw_domain() {
  if (depth_ == 0 || (has_unnamed_ && random_.chance(1, 4))) return {};
  std::string domain(1, rooms_[next_room_++ % rooms_.size()]);
  const size_t depth = has_short_paths_ ? 1 + random_.below(depth_) : depth_;
  for (size_t level = 1; level < depth; ++level)
    domain += fmt::format("/{}", 1 + random_.below(2));
  return domain;
}

}  // namespace cairn::survival
