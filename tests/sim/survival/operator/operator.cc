#include "tests/sim/survival/operator/operator.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace cairn::survival {

namespace {
constexpr Duration kSpaceIsReported = 3s;
constexpr Duration kLongMaintenance = std::chrono::hours(1);
}  // namespace

void Operator::step() {
  if (!history_.wait_for_leader() || !orders_.status()) return;
  const uint64_t choice = scene_.random->below(12);
  if (choice < 6) {
    leave_few_takers();
    ask_and_believe();
  } else if (choice < 8) {
    reboot_in_turn();
  } else if (choice < 11) {
    if (scene_.random->chance(1, 2)) leave_few_takers();
    drains_.empty_server();
  } else {
    drains_.empty_disk();
  }
  remove_surplus_files();
  if (scene_.ok() && scene_.random->chance(2, 3)) undo_all();
}

void Operator::undo_all() {
  bool has_grown = false;
  for (const size_t server : scene_.servers.all()) {
    if (!history_.wait_for_leader()) return;
    if (scene_.servers.is_draining(server)) orders_.set_draining(server, false);
    if (scene_.servers.is_in_maintenance(server)) orders_.set_maintenance(server, 0s);
    has_grown = has_grown || scene_.servers.has_shrunk(server);
    scene_.servers.restore_disks(server);
  }
  if (!has_grown) return;
  scene_.tell(std::string("the disks have their size back"));
  history_.pass(kSpaceIsReported);
}

// The chunkservers that serve, and have an id in the leader's records.
Numbers Operator::known_servers() {
  Numbers servers = scene_.servers.running();
  std::erase_if(servers,
                [this](size_t server) { return !scene_.servers.is_registered(server) || !scene_.id_of(server); });
  return servers;
}

Duration Operator::draw_maintenance() {
  return scene_.random->chance(1, 3) ? 1s + scene_.some(15s) : kLongMaintenance;
}

// The answers change where the takers are about as many as min_copies or a goal. Each answer must judge each kind of
// handicap alike.
void Operator::leave_few_takers() {
  using enum Handicap;
  static constexpr std::array kAll = {kMaintenance, kDrained, kFull, kDown, kSmall, kNearlyFull};
  Numbers others = known_servers(), left;
  for (uint64_t count = scene_.any_of(std::array<uint64_t, 8>{0, 1, 1, 2, 2, 3, 3, 4}); count > 0 && !others.empty();
       --count)
    left.insert(others.extract(scene_.any_of(others)));
  const Handicap usual = scene_.any_of(kAll);
  const bool are_alike = scene_.random->chance(1, 2);
  for (const size_t server : others)
    handicap(server, are_alike ? usual : scene_.any_of(kAll));
  const uint64_t small_of_2 = scene_.random->chance(1, 2) ? 0 : 1 + scene_.random->below(2);
  for (const size_t server : left) {
    if (scene_.random->below(2) < small_of_2) handicap(server, kSmall);
  }
  scene_.simulator().run_for(kSpaceIsReported + 200ms);
}

void Operator::handicap(size_t server, Handicap handicap) {
  if (!history_.wait_for_leader() || !scene_.servers.is_registered(server)) return;
  const auto shrink = [&](uint64_t free_bytes) {
    scene_.tell(fmt::format("server{} has {} MiB free", server, free_bytes / kMiB));
    scene_.servers.shrink_disks(server, free_bytes);
  };
  switch (handicap) {
    case Handicap::kMaintenance:
      orders_.set_maintenance(server, draw_maintenance());
      return;
    case Handicap::kDrained:
      if (scene_.random->chance(1, 4)) return orders_.drain_during_maintenance(server, draw_maintenance());
      orders_.set_draining(server, true);
      return;
    case Handicap::kFull:
      return shrink(scene_.random->chance(1, 2) ? 0 : 3 * kMiB);
    case Handicap::kDown:
      scene_.tell(fmt::format("fault: server{} stops", server));
      scene_.servers.stop({server});
      return history_.start_later({server});
    case Handicap::kSmall:
      return shrink(kSpaceLeftOut + (7 + scene_.random->below(12)) * kMiB);
    case Handicap::kNearlyFull:
      return shrink(90 * kMiB);
  }
}

void Operator::ask_and_believe() {
  const auto asks = [this] { return scene_.ok() && scene_.random->chance(3, 4) && history_.wait_for_leader(); };
  if (asks()) beliefs_.believe_status();
  if (asks()) beliefs_.believe_df();
  if (!asks() || !orders_.status()) return;
  const Numbers takers = scene_.takers(), known = known_servers();
  if (known.empty()) return;
  const size_t server = scene_.any_of(takers.empty() || scene_.random->chance(1, 4) ? known : takers);
  if (known.contains(server) && scene_.random->chance(1, 3))
    beliefs_.believe_maintenance(orders_.set_maintenance(server, kLongMaintenance));
  if (scene_.ok() && history_.stop_if_allowed({server})) history_.start_later({server});
}

// The operator often forgets to end a maintenance.
void Operator::reboot_in_turn() {
  const bool forgets = scene_.random->chance(2, 3);
  Numbers servers = known_servers();
  for (int left = 3; left > 0 && !servers.empty() && scene_.ok() && history_.wait_for_leader(); --left) {
    const size_t server = servers.extract(scene_.any_of(servers)).value();
    if (!known_servers().contains(server)) continue;
    beliefs_.believe_maintenance(orders_.set_maintenance(server, draw_maintenance()));
    if (!scene_.ok() || !history_.stop_if_allowed({server})) continue;
    scene_.count("reboots");
    history_.pass(scene_.some(6s));
    if (scene_.ok() && history_.wait_for_leader()) beliefs_.believe_status();
    scene_.tell(fmt::format("server{} returns", server));
    scene_.servers.start(server);
    history_.pass(scene_.some(2s));
    if (!forgets && history_.wait_for_leader()) orders_.set_maintenance(server, 0s);
  }
}

void Operator::remove_surplus_files() {
  std::set<InodeId> inodes;
  for (const UserFile& file : scene_.files.all()) {
    if (!file.in_snapshot) inodes.insert(file.inode);
  }
  while (scene_.ok() && !inodes.empty() && scene_.files.all().size() > kFilesMax / 2)
    scene_.tell(scene_.files.remove(inodes.extract(scene_.any_of(inodes)).value()));
}

}  // namespace cairn::survival
