// Overview summarizes the state of chunks and chunkservers for `cairn status`, `cairn server disks`, `cairn info` and
// `df`.
//
// Read-only. Event-loop thread only. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/proto/messages.h"
#include "master/chunks/backup/backups.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/repair/balancer.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/servers/down_copies.h"
#include "master/chunks/servers/refused_servers.h"
#include "master/chunks/servers/restored_chunks.h"
#include "master/chunks/space/fill_forecast.h"
#include "master/chunks/space/new_chunks.h"
#include "master/chunks/survival/survival_watch.h"

namespace cairn {

struct ServerRelease {
  std::string address;
  std::optional<uint8_t> level;  // as in LiveServer
};

class Overview {
 public:
  Overview(const ChunkRoom& room, const DownCopies& down, const SurvivalWatch& survival, const Repair& repair,
           const Balancer& balancer, const RestoredChunks& restored, const RefusedServers& refused,
           const FillForecast& forecast, const Backups& backups, const NewChunks& new_chunks);

  std::vector<ServerStatus> servers() const;
  std::vector<ServerStatus> servers_with_disks() const;
  // One page of them.
  ServerDisksReply server_disks(const ServerDisksRequest& request) const;
  // Of the chunkservers that run, or may only be restarting.
  std::vector<ServerRelease> releases() const;
  // The replicas, or the parts.
  std::vector<ReplicaInfo> replicas(const ChunkRecord& chunk) const;
  RepairStatus repair_status() const;
  ColdStatus cold(const std::string& label = {}) const;
  // See HeartbeatReply::catching_up.
  bool is_catching_up(ServerId server) const;
  // Chunks by their number of copies: health() counts all copies in the records, reachable() only those that can be
  // read now.
  ChunkHealth health() const { return health_of(room_.core.machine().counters()); }
  ChunkHealth reachable() const { return down_.reachable(); }
  // As if the servers `without` were down.
  Survival survival(std::span<const ServerId> without = {}) const { return survival_.judge(without).survival; }
  std::vector<Warning> warnings() const;
  // The capacity for files of this goal (total), and how much of it can still be written (free). With a label: on the
  // servers that have it, and once they are full on all. The total grows by what cold goals save.
  std::pair<uint64_t, uint64_t> space(Goal goal, uint8_t min_copies) const;
  // What files have reserved and not written, as an amount of data with this goal. It is not free for others.
  uint64_t reserved_bytes(Goal goal) const;
  // Like space() for the default goal, as if all servers were up and took chunks.
  std::pair<uint64_t, uint64_t> space_of_all() const;
  // The time until the cluster is full, if files keep growing as they do now. Nullopt if that is not soon.
  std::optional<Duration> full_in() const { return forecast_.full_in(); }
  std::optional<Duration> backup_age() const { return backups_.age(); }
  // The label that files with this goal prefer; empty if there is none.
  std::string label_of_goal(Goal goal) const;

 private:
  struct Space {
    uint64_t total = 0, free = 0;
    TimePoint until{};
  };

  Space compute_space(Goal goal, uint8_t min_copies) const;
  // The number of chunkservers that a new file in the root directory needs.
  uint8_t needed_for_writing() const;
  bool lacks_copies_of_predecessor(ServerId server) const;
  bool is_replacing(ServerId server) const;
  void add_down_servers(std::vector<Warning>& out) const;
  void add_unnamed_places(std::vector<Warning>& warnings) const;
  void add_obstacles_to_writing(std::vector<Warning>& out) const;
  void add_chunk_troubles(std::vector<Warning>& out) const;

  const ChunkRoom& room_;
  const DownCopies& down_;
  const SurvivalWatch& survival_;
  const Repair& repair_;
  const Balancer& balancer_;
  const RestoredChunks& restored_;
  const RefusedServers& refused_;
  const FillForecast& forecast_;
  const Backups& backups_;
  const NewChunks& new_chunks_;
  // When each server last lacked the copies of a predecessor. No value: it has none, or has replaced it.
  mutable std::map<ServerId, std::optional<TimePoint>> lacked_;
  mutable std::map<std::pair<uint8_t, uint8_t>, Space> spaces_;  // by goal and min_copies
  mutable std::optional<uint8_t> root_min_copies_;               // when the root directory was last found in memory
};

}  // namespace cairn
