#include "master/chunks/overview.h"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>

#include "common/proto/warnings.h"
#include "master/chunks/cold/cold_status.h"
#include "master/chunks/cold/policy.h"
#include "master/placement/storable.h"

namespace cairn {

namespace {
constexpr size_t kDisksInAnswer = 1000;
// From this many servers on, the space is computed only once per kSpaceKept.
constexpr uint64_t kServersToKeepSpace = 32;
constexpr Duration kSpaceKept = std::chrono::seconds(1);
constexpr Duration kRepairBegun = std::chrono::minutes(1);  // by then, repair has found chunks that lack copies

// The records lose a removed server's copies in the background, after all earlier work. Until then the totals still
// count these copies, and no warning about a server that is down makes up for that.
void add_removed_servers(const Machine& machine, std::vector<Warning>& warnings) {
  const Census census = machine.census();
  for (const auto& [id, place] : census.places) {
    if (machine.server(id)) continue;
    warnings.push_back(make_warning(
        WarningCode::kChunksUnderGoal,
        "the masters are still counting the chunks that had a copy on the removed chunkserver " + to_string(id)));
  }
}

Warning why_unwritable(const Writability& found, size_t alive, uint8_t min_copies) {
  if (alive < min_copies)
    return make_warning(WarningCode::kCannotWrite,
                        fmt::format("new data cannot be written: {} chunkservers are needed", min_copies));
  const bool full = found.with_room < min_copies;
  return make_warning(
      WarningCode::kCannotWrite,
      fmt::format("NEW DATA CANNOT BE WRITTEN: {} chunkservers {}, {} are needed",
                  full ? found.with_room : found.takers.size(), full ? "have free space" : "accept new chunks",
                  min_copies),
      full ? "add chunkservers or disks, or delete files" : "end a drain or a maintenance, or add chunkservers");
}
}  // namespace

Overview::Overview(const ChunkRoom& room, const DownCopies& down, const SurvivalWatch& survival, const Repair& repair,
                   const Balancer& balancer, const RestoredChunks& restored, const RefusedServers& refused,
                   const FillForecast& forecast, const Backups& backups, const NewChunks& new_chunks)
    : room_(room),
      down_(down),
      survival_(survival),
      repair_(repair),
      balancer_(balancer),
      restored_(restored),
      refused_(refused),
      forecast_(forecast),
      backups_(backups),
      new_chunks_(new_chunks) {}

std::string Overview::label_of_goal(Goal goal) const {
  const std::vector<std::string> labels = room_.core.machine().cluster().labels;
  const size_t number = goal.label();
  return number == 0 || number > labels.size() ? std::string() : labels[number - 1];
}

// A server with an empty disk has a new id at the old address. The totals of the records still count the old copies.
bool Overview::lacks_copies_of_predecessor(ServerId server) const {
  const ServerTable& servers = room_.servers;
  const std::string& address = servers.find(server)->address;
  return std::ranges::any_of(servers.ids(), [&](ServerId id) {
    if (id == server || servers.find(id)->address != address) return false;
    const ChunkHealth recorded = health(), now = reachable();
    return !contains(down_.read_since({}).servers, id) || now.at_risk > recorded.at_risk ||
           now.at_risk + now.under_goal > recorded.at_risk + recorded.under_goal;
  });
}

// It lasts a while longer, because the totals show the missing copies only some time after `cairn server remove`.
bool Overview::is_replacing(ServerId server) const {
  const auto [entry, is_new] = lacked_.try_emplace(server);
  std::optional<TimePoint>& lacked = entry->second;
  if ((is_new || lacked) && lacks_copies_of_predecessor(server)) lacked = room_.now();
  if (lacked && room_.now() > *lacked + kRepairBegun) lacked.reset();
  return lacked.has_value();
}

// The records do not say which server a chunk has lost, so all chunks count. Some goals cannot be met. The server is
// done if repair is idle although it has had time to find such chunks.
bool Overview::is_catching_up(ServerId server) const {
  const LiveServer* live = room_.servers.find(server);
  if (!live || !live->reported || is_replacing(server)) return true;
  const CounterRecord counters = room_.core.machine().counters();
  if (counters.under_goal + counters.one_copy == 0) return false;
  return room_.now() < live->since + kRepairBegun || repair_.is_short() || repair_.status().running > 0;
}

RepairStatus Overview::repair_status() const {
  RepairStatus status = repair_.status();
  status.balancing = balancer_.active();
  status.balance_off = room_.core.machine().cluster().balance_off;
  return status;
}

ColdStatus Overview::cold(const std::string& label) const {
  return cold_status(room_, survival_, label);
}

std::vector<ServerRelease> Overview::releases() const {
  std::vector<ServerRelease> out;
  const ServerTable& servers = room_.servers;
  for (ServerId id : servers.ids()) {
    const LiveServer& server = *servers.find(id);
    if (!servers.gone(id) || servers.sends_heartbeats(server)) out.push_back({server.address, server.level});
  }
  return out;
}

std::vector<ServerStatus> Overview::servers() const {
  std::vector<ServerStatus> out;
  const ServerTable& servers = room_.servers;
  for (ServerId id : servers.ids()) {
    const LiveServer* server = servers.find(id);
    const Duration silent = room_.now() - server->heard;
    const uint64_t uncounted = std::max<uint64_t>(server->space.chunks, 1);  // it may not have reported yet
    ServerStatus status{.server = id,
                        .address = server->address,
                        .domain = server->domain,
                        .program = server->program,
                        .alive = servers.answers(id),
                        .silent_ms = static_cast<uint64_t>(std::max<int64_t>(0, silent / 1ms)),
                        .space = server->space,
                        .draining = server->draining,
                        .chunks_left = repair_.chunks_on(id).value_or(server->draining ? uncounted : 0),
                        .labels = server->labels};
    status.host = server->host;
    status.space.disks.clear();  // too many for one answer
    if (servers.in_maintenance(*server))
      status.maintenance_ms = static_cast<uint64_t>((server->back_by - room_.now()) / 1ms);
    out.push_back(std::move(status));
  }
  return out;
}

std::vector<ServerStatus> Overview::servers_with_disks() const {
  std::vector<ServerStatus> all = servers();
  for (ServerStatus& status : all)
    status.space.disks = room_.servers.find(status.server)->space.disks;
  return all;
}

ServerDisksReply Overview::server_disks(const ServerDisksRequest& request) const {
  ServerDisksReply reply;
  size_t disks = 0;
  for (ServerStatus& status : servers_with_disks()) {
    const bool wanted = request.server ? status.server == request.server : status.server > request.after;
    if (!wanted || reply.more) continue;
    disks += status.space.disks.size();
    reply.servers.push_back(std::move(status));
    reply.more = !request.server && disks >= kDisksInAnswer;
  }
  return reply;
}

void Overview::add_unnamed_places(std::vector<Warning>& warnings) const {
  const ClusterView view = room_.servers.view();
  auto unnamed = [](const ServerView& server) { return server.is_alive() && server.domain.is_anywhere(); };
  const auto count = std::ranges::count_if(view.servers(), unnamed);
  if (count == 0) return;
  const ServerId first = std::ranges::find_if(view.servers(), unnamed)->server;
  warnings.push_back(make_warning(WarningCode::kChunkserverWithoutDomain,
                                  "chunkserver " + room_.address_of(first).address +
                                      (count == 1 ? " has" : " and " + std::to_string(count - 1) + " others have") +
                                      " no domain, although others have one: new copies are placed there last"));
}

uint8_t Overview::needed_for_writing() const {
  if (const Result<Attributes> root = room_.core.machine().get_attributes(kRootInode, ReadMode::kMemoryOnly))
    root_min_copies_ = root->min_copies;
  return room_.least_copies(root_min_copies_.value_or(room_.core.machine().cluster().default_min_copies));
}

void Overview::add_down_servers(std::vector<Warning>& out) const {
  if (room_.servers.cut_off()) {
    out.push_back(make_warning(WarningCode::kLeaderCutOff, "the leading master " +
                                                               room_.core.log().status().leader_address +
                                                               " cannot call most chunkservers, and starts no repair"));
  }
  for (const ServerStatus& server : servers()) {
    if (server.alive || server.maintenance_ms > 0) continue;
    const LiveServer& live = *room_.servers.find(server.server);
    if (live.unreachable && room_.servers.sends_heartbeats(live)) {
      out.push_back(
          make_warning(WarningCode::kChunkserverUnreachable, "chunkserver " + server.address +
                                                                 " sends heartbeats, but the leader cannot call it (" +
                                                                 live.unreachable->message() + ")"));
      continue;
    }
    out.push_back(make_warning(
        WarningCode::kChunkserverDown,
        "chunkserver " + server.address + " has been down for " + std::to_string(server.silent_ms / 1000) + " s",
        room_.servers.gone(server.server)
            ? "check its machine and log, and start it; if it is lost for good: cairn server remove " +
                  to_string(server.server)
            : ""));
  }
  if (size_t fallen = room_.servers.view().fallen_together(); fallen > 0) {
    out.push_back(make_warning(
        WarningCode::kChunkserversDownTogether,
        std::to_string(fallen) +
            " chunkservers went down together: the masters wait for them, and meanwhile copy only chunks with "
            "a single copy"));
  }
}

void Overview::add_obstacles_to_writing(std::vector<Warning>& out) const {
  if (std::optional<Duration> left = full_in()) {
    const auto days = *left / std::chrono::days(1);
    out.push_back(make_warning(
        WarningCode::kFullSoon,
        "at the current growth, the chunkservers will be full in " +
            (days > 1 ? std::to_string(days) + " days" : std::to_string(*left / std::chrono::hours(1)) + " hours")));
  }
  const ClusterRecord cluster = room_.core.machine().cluster();
  const size_t alive = room_.servers.alive_count();
  const Goal goal = cluster.default_goal;
  if (alive < goal.servers_needed()) {
    out.push_back(make_warning(WarningCode::kTooFewChunkservers,
                               fmt::format("goal {} but only {} chunkservers are alive", goal.copies(), alive)));
  }
  const uint8_t min_copies = needed_for_writing();
  const ClusterView view = room_.servers.view();
  const Writability found = can_write(view, new_data(min_copies));
  if (!found) out.push_back(why_unwritable(found, alive, min_copies));
  // An administrator who drains a server, announces its maintenance or raises min_copies has chosen to do without it.
  if (found && found.with_room == std::min(min_copies, cluster.default_min_copies)) {
    out.push_back(
        make_warning(WarningCode::kNoSpareChunkserver, "if one more chunkserver fails, new data cannot be written"));
  }
  if (found && alive >= goal.servers_needed() && found.with_room < goal.servers_needed()) {
    out.push_back(
        make_warning(WarningCode::kNoSpaceForGoal,
                     fmt::format("new files get fewer copies than their goal {}: only {} chunkservers have free space",
                                 goal.copies(), found.with_room)));
  }
  // No record lists the directories that need more copies than the root, so only their writers reveal them.
  if (const uint8_t unmet = new_chunks_.unmet_min_copies(); unmet > min_copies) {
    out.push_back(make_warning(WarningCode::kCannotWrite,
                               "new data of files with min_copies " + std::to_string(unmet) +
                                   " cannot be written: too few chunkservers accept new chunks",
                               "start or add chunkservers, end a drain or a maintenance, or free space"));
  }
}

void Overview::add_chunk_troubles(std::vector<Warning>& out) const {
  const ColdCounters cold = room_.core.machine().counters().cold;
  if (const std::string obstacle = cold.chunks_in(ColdForm::kWaiting) > 0 ? coding_obstacle(room_) : "";
      !obstacle.empty())
    out.push_back(make_warning(WarningCode::kCodingBlocked, "cold data stays in copies, because " + obstacle));
  const bool coded = cold.coded_chunks() > 0;
  const ChunkHealth chunks = health();
  const ChunkHealth now = reachable();
  if (chunks.lost > 0)
    out.push_back(make_warning(WarningCode::kChunksLost, std::to_string(chunks.lost) + " chunks have no copy left" +
                                                             (coded ? ", or too few parts" : "")));
  if (now.lost > chunks.lost)
    out.push_back(make_warning(
        WarningCode::kChunksUnreadable,
        std::to_string(now.lost - chunks.lost) + " chunks are unreadable until a chunkserver that is down returns"));
  if (now.at_risk > 0)
    out.push_back(make_warning(
        WarningCode::kChunksSingleCopy,
        std::to_string(now.at_risk) + " chunks have only one reachable copy" + (coded ? ", or no spare part" : "")));
  // Only the records cause this warning, so that maintenance does not. The number includes servers that are down.
  if (chunks.under_goal > 0 && now.under_goal > 0)
    out.push_back(make_warning(WarningCode::kChunksUnderGoal, std::to_string(now.under_goal) +
                                                                  " chunks have fewer copies " +
                                                                  (coded ? "or parts " : "") + "than their goal"));
}

std::vector<Warning> Overview::warnings() const {
  std::vector<Warning> out;
  restored_.add_warnings(out);
  refused_.add_warnings(out);
  add_down_servers(out);
  add_unnamed_places(out);
  add_obstacles_to_writing(out);
  add_chunk_troubles(out);
  add_removed_servers(room_.core.machine(), out);
  std::ranges::move(survival_.judge().warnings, std::back_inserter(out));
  backups_.add_warnings(out);
  return out;
}

std::pair<uint64_t, uint64_t> Overview::space_of_all() const {
  std::vector<PlacedRoom> sizes, rooms;
  const ClusterView view = room_.servers.view();
  for (const ServerView& server : view.servers()) {
    sizes.push_back({&server.domain, server.total_bytes});
    rooms.push_back({&server.domain, above_margin(server.free_bytes)});
  }
  const Goal goal = room_.core.machine().cluster().default_goal;
  const uint8_t least = needed_for_writing();
  return {storable_bytes(std::move(sizes), goal, least), storable_bytes(std::move(rooms), goal, least)};
}

std::pair<uint64_t, uint64_t> Overview::space(Goal goal, uint8_t min_copies) const {
  const CounterRecord counters = room_.core.machine().counters();
  Space& known = spaces_[{goal.byte(), min_copies}];
  if (counters.servers < kServersToKeepSpace || room_.now() >= known.until) known = compute_space(goal, min_copies);
  return {known.total, known.free - std::min(known.free, reserved_bytes(goal))};
}

// The records do not sum the goals of reservations, so these count with the default goal.
uint64_t Overview::reserved_bytes(Goal goal) const {
  const uint64_t bytes = room_.core.machine().counters().reserved_bytes;
  return bytes == 0 ? 0
                    : std::max(bytes, goal.data_bytes(room_.core.machine().cluster().default_goal.stored_bytes(bytes)));
}

Overview::Space Overview::compute_space(Goal goal, uint8_t min_copies) const {
  const uint8_t label = goal.label();
  const uint8_t least = room_.least_copies(min_copies);
  const ClusterView view = room_.servers.view();
  const std::vector<const ServerView*> takers = can_write(view, short_chunk(least)).takers;
  // If the servers with the label are full, new data goes to the others.
  const auto has_label = [label](const ServerView* server) {
    return server->has_label(label) && (label == 0 || server->free_bytes >= kFullBelowBytes);
  };
  const bool by_label = std::ranges::count_if(takers, has_label) >= goal.servers_needed();
  std::vector<const ServerView*> servers;
  std::vector<PlacedRoom> total, room;
  for (const ServerView& server : view.servers()) {
    if (!server.is_alive() || (by_label && !server.has_label(label))) continue;
    servers.push_back(&server);
    total.push_back({&server.domain, server.total_bytes});
    room.push_back({&server.domain, std::ranges::binary_search(takers, &server) ? above_margin(server.free_bytes) : 0});
  }
  const uint32_t there = std::min<uint32_t>(least, static_cast<uint32_t>(total.size()));
  const uint64_t free =
      std::max(storable_bytes(std::move(room), goal, least), balancer_.storable_when_level(servers, goal, least));
  // So `df` shows as used what the files hold, however their cold chunks are stored.
  const auto saved =
      by_label && label != 0 ? 0 : static_cast<int64_t>(room_.core.machine().counters().cold.saved_bytes);
  const uint64_t gained = servers.empty() ? 0 : goal.data_bytes(static_cast<uint64_t>(std::max<int64_t>(saved, 0)));
  // While a domain takes no chunks, the copies spread differently, and more may fit than with all domains.
  const uint64_t capacity = std::max(storable_bytes(std::move(total), goal, there) + gained, free);
  return {.total = capacity, .free = free, .until = room_.now() + kSpaceKept};
}

std::vector<ReplicaInfo> Overview::replicas(const ChunkRecord& chunk) const {
  std::vector<ReplicaInfo> out;
  for (const ReplicaRecord& replica : chunk.pieces()) {
    ReplicaInfo info{.server = replica.server,
                     .address = room_.address_of(replica.server).address,
                     .alive = room_.servers.answers(replica.server)};
    Result<ServerRecord> server = room_.core.machine().server(replica.server);
    switch (replica.state) {
      case ReplicaState::kCurrent:
        info.state = server && replica_verified(chunk, replica, *server) ? "ok" : "unverified";
        break;
      case ReplicaState::kJoining:
        info.state = "joining";
        break;
      case ReplicaState::kBad:
        info.state = "bad";
        break;
      case ReplicaState::kMissing:
        info.state = "missing";
        break;
    }
    if (!info.alive && info.state == "ok") info.state = "silent";
    out.push_back(std::move(info));
  }
  return out;
}

}  // namespace cairn
