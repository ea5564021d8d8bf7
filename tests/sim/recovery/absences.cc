#include "tests/sim/recovery/absences.h"

#include <fmt/core.h>

namespace cairn::recovery {

namespace {
constexpr Duration kStoresOpenWithin = 200ms;
constexpr size_t kWritersNeed = 2;  // chunkservers
}  // namespace

std::vector<size_t> Absences::running() const {
  std::vector<size_t> servers;
  for (size_t server = 0; server < scene_.cluster.servers(); ++server) {
    if (scene_.cluster.server(server).running()) servers.push_back(server);
  }
  return servers;
}

std::vector<size_t> Absences::away() const {
  std::vector<size_t> servers;
  for (size_t server = 0; server < scene_.cluster.servers(); ++server) {
    if (!scene_.cluster.server(server).running() && !is_lost(server)) servers.push_back(server);
  }
  return servers;
}

void Absences::wait_for_stores() {
  scene_.pass(kStoresOpenWithin);
}

// ---------------------------------------------------------------- leaving

void Absences::take_one() {
  const size_t server = scene_.any_of(running());
  if (scene_.cluster.disks(server) > 1 && !pulled_.contains(server) && scene_.random->chance(1, 2)) {
    pull_disk(server, scene_.random->below(scene_.cluster.disks(server)));
  } else if (running().size() > kWritersNeed) {
    stop_server(server);
  }
}

void Absences::take_newest(Data data) {
  for (const DiskContents::Piece& piece : scene_.disks.pieces_of(data.chunk)) {
    if (!scene_.disks.serve(scene_.disks.present(), data) || running().size() == 1) return;
    if (!scene_.disks.present().contains(piece.disk) || piece.version < scene_.disks.highest_version(data.chunk))
      continue;
    const std::vector<ChunkStore*> stores = scene_.cluster.chunk_server(piece.server)->store().disks();
    if (stores.size() > 1 && !pulled_.contains(piece.server) && scene_.random->chance(1, 2)) {
      pull_disk(piece.server, stores.front()->identity().store_id == piece.disk ? 0 : 1);
    } else {
      stop_server(piece.server);
    }
  }
}

void Absences::stop_server(size_t server) {
  scene_.look();
  scene_.record.tell(fmt::format("server{} leaves", server));
  scene_.record.result().count_fault("a chunkserver leaves");
  scene_.cluster.server(server).crash(scene_.random->chance(1, 2) ? Crash::kPower : Crash::kProcess);
  scene_.look();
}

void Absences::pull_disk(size_t server, size_t disk) {
  scene_.look();
  scene_.record.tell(fmt::format("disk {} of server{} leaves", disk, server));
  scene_.record.result().count_fault("a disk leaves");
  pulled_[server] = disk;
  scene_.cluster.set_disk_lost(server, disk, true);
  wait_for_stores();
}

void Absences::lose_one() {
  if (lost_ || away().empty()) return;
  lost_ = scene_.any_of(away());
  pulled_.erase(*lost_);
  scene_.record.tell(fmt::format("server{} will not return", *lost_));
  scene_.record.count("chunkservers that never return");
}

// ---------------------------------------------------------------- returning

void Absences::return_one() {
  const std::vector<size_t> servers = away();
  if (scene_.random->below(servers.size() + pulled_.size() + 1) < servers.size()) {
    return_server(scene_.any_of(servers));
  } else if (!pulled_.empty()) {
    return_disk(scene_.any_of(pulled_).first);
  }
}

void Absences::return_server(size_t server) {
  scene_.record.tell(fmt::format("server{} returns", server));
  scene_.record.count("chunkservers that return " + stage_);
  scene_.cluster.start_server(server);
  wait_for_stores();
}

void Absences::return_disk(size_t server) {
  scene_.record.tell(fmt::format("disk {} of server{} returns", pulled_.at(server), server));
  scene_.record.count("disks that return " + stage_);
  scene_.cluster.set_disk_lost(server, pulled_.extract(server).mapped(), false);
  wait_for_stores();
}

void Absences::return_all() {
  while (!away().empty() || !pulled_.empty())
    return_one();
}

}  // namespace cairn::recovery
