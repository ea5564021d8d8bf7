#include "master/chunks/servers/server_table.h"

#include <algorithm>
#include <utility>

#include "common/proto/disk_state.h"
#include "common/proto/disk_work.h"
#include "common/proto/messages.h"
#include "master/placement/fallen_together.h"

namespace cairn {

namespace {
// With fewer servers, choose_servers() is fast enough.
constexpr size_t kManyServers = 32;
// Heartbeats change the view a thousand times per second. So servers that were drawn are checked again.
constexpr Duration kLotteryFor = std::chrono::seconds(1);
constexpr Duration kSlowFor = std::chrono::seconds(60);
// A mount uses a grant for five minutes (GrantPool), and then needs time to commit it.
constexpr Duration kGrantsUsedFor = std::chrono::minutes(6);
// Servers that went down together get this many times dead_after to return.
constexpr int kPatienceWithMany = 6;
// A repair gets at least this rate (bytes per second), which limits how many repairs a server takes part in.
constexpr uint64_t kLeastOfACopy = 2 * kMiB;
constexpr uint32_t kCopiesMin = 2;
constexpr uint32_t kCopiesUnsaid = 4;  // until its first heartbeat

uint32_t copies_tolerated(const LiveServer& server) {
  if (server.copy_bytes_per_second == 0) return kCopiesUnsaid;
  return static_cast<uint32_t>(
      std::clamp<uint64_t>(server.copy_bytes_per_second / kLeastOfACopy, kCopiesMin, UINT32_MAX));
}

bool uses_several_disks(const SpaceReport& space) {
  uint64_t first = 0;
  for (const DiskReport& disk : space.disks) {
    if (disk.device == 0 || disk_state(disk) != DiskState::kOk) continue;
    if (first != 0 && disk.device != first) return true;
    first = disk.device;
  }
  return false;
}

uint64_t free_on_one_disk(const SpaceReport& space) {
  uint64_t most = 0;
  for (const DiskReport& disk : space.disks) {
    if (disk.free_bytes > most && disk_state(disk) == DiskState::kOk) most = disk.free_bytes;
  }
  return most == 0 ? space.free_bytes : most;
}
}  // namespace

ServerTable::ServerTable(World& world, ServerConnections& connections, Nearness& nearness, SilenceLimits patience)
    : world_(world), connections_(connections), nearness_(nearness), patience_(patience) {}

void ServerTable::registered(const RegisterServerRequest& request) {
  LiveServer& server = servers_[request.server];
  server.address = request.address;
  server.host = request.host;
  server.domain = request.domain;
  const Domain before = std::exchange(server.place, Domain(request.domain, request.boot_id));
  if (server.place.machine() != before.machine()) server.booted = world_.clock().now();
  nearness_.set_server(request.server, request.domain, request.boot_id);
  nearness_.set_disks(request.server, request.space.disks);
  server.labels = request.labels;
  server.formerly = request.formerly;
  server.program = request.program;
  server.level = request.level;
  server.incarnation = request.incarnation;
  server.space = share_of(request.server, request.space);
  server.freed.reported(request.space);
  // It may have confirmed a deletion just before its restart or the election, and not have reported that space yet.
  if (request.space.free_bytes < kChunkSizeBytes) server.freed.deleted();
  note_heartbeat(server);
  server.slow_until = {};
  server.since = server.beat;
  server.promised_bytes = 0;
  server.client = &connections_.to(request.server, request.address);
}

void ServerTable::note_heartbeat(LiveServer& server) {
  server.beat = world_.clock().now();
  if (!server.unreachable) server.heard = server.beat;
}

// A server that restarts keeps its share, so that the sums do not change meanwhile.
SpaceReport ServerTable::share_of(ServerId server, const SpaceReport& report) {
  return filesystems_.share_of(server, report, [this](ServerId id) {
    const LiveServer* other = find(id);
    return other && health(*other) != ServerHealth::kDead;
  });
}

void ServerTable::expect(ServerId id, const ServerRecord& record) {
  LiveServer& server = servers_[id];
  server.address = record.address;
  server.host = record.host;
  server.domain = record.domain;
  server.place = Domain(record.domain, record.boot_id);
  nearness_.set_server(id, record.domain, record.boot_id);
  // It is down from the beginning, and dead only after its full time.
  server.heard = world_.clock().now() - patience_.silent_after;
  server.only_old_connection = connections_.knows(id);
  server.client = &connections_.to(id, record.address);
}

void ServerTable::care_for(ServerId id, const ServerRecord& record, uint64_t log_time_ms) {
  LiveServer* server = find(id);
  if (!server) return;
  if (!server->draining) server->grants_until = world_.clock().now() + kGrantsUsedFor;
  server->draining = record.draining;
  const uint64_t left_ms = record.maintenance_until_ms - std::min(record.maintenance_until_ms, log_time_ms);
  server->back_by = left_ms == 0 ? TimePoint{} : world_.clock().now() + std::chrono::milliseconds(left_ms);
  lottery_.reset();
}

void ServerTable::forget(ServerId server) {
  auto found = servers_.find(server);
  if (found == servers_.end()) return;
  servers_.erase(found);
  nearness_.forget_server(server);
  filesystems_.forget(server);
}

LiveServer* ServerTable::find(ServerId server) {
  auto found = servers_.find(server);
  return found == servers_.end() ? nullptr : &found->second;
}

const LiveServer* ServerTable::find(ServerId server) const {
  auto found = servers_.find(server);
  return found == servers_.end() ? nullptr : &found->second;
}

ServerHealth ServerTable::health(const LiveServer& server) const {
  const Duration silence = world_.clock().now() - (cut_off_ && server.unreachable ? server.beat : server.heard);
  if (silence < patience_.silent_after) return ServerHealth::kAlive;
  if (silence < patience_.gone_after) return ServerHealth::kSilent;
  if (server.draining) return ServerHealth::kDead;  // do not wait for it
  return silence < patience_.dead_after || in_maintenance(server) ? ServerHealth::kGone : ServerHealth::kDead;
}

bool ServerTable::alive(ServerId id) const {
  const LiveServer* server = find(id);
  return server && health(*server) == ServerHealth::kAlive;
}

bool ServerTable::copies_count(ServerId id) const {
  const LiveServer* server = find(id);
  return answers(id) && server->reported && !server->ask_again && !server->only_old_connection;
}

bool ServerTable::gone(ServerId id) const {
  const LiveServer* server = find(id);
  return !server || health(*server) >= ServerHealth::kGone;
}

void ServerTable::found_slow(ServerId id) {
  LiveServer* server = find(id);
  const TimePoint now = world_.clock().now();
  if (server && server->since + kSlowFor < now) server->slow_until = now + kSlowFor;
}

bool ServerTable::slow(ServerId id) const {
  const LiveServer* server = find(id);
  return server && world_.clock().now() < server->slow_until;
}

bool ServerTable::hangs(ServerId id) const {
  constexpr uint64_t kSilentUsMin = 2'000'000;  // a disk that only crawls also counts as stuck
  const LiveServer* server = find(id);
  return server != nullptr && server->disk_work && server->disk_work->stuck &&
         server->disk_work->silent_us >= kSilentUsMin;
}

bool ServerTable::busy(ServerId id) const {
  const LiveServer* server = find(id);
  if (server == nullptr || !server->disk_work || !alive(id)) return false;
  std::vector<DiskWork> all;
  for (const auto& [other, live] : servers_) {
    if (live.disk_work && alive(other)) all.push_back(*live.disk_work);
  }
  return diagnose(*server->disk_work, all) == Diagnosis::kBusy;
}

void ServerTable::suspect(ServerId id) {
  LiveServer* server = find(id);
  if (server) server->heard = std::min(server->heard, world_.clock().now() - patience_.silent_after);
}

void ServerTable::suspect_if_overdue(ServerId id, Duration overdue) {
  const LiveServer* server = find(id);
  if (server && world_.clock().now() - server->heard >= overdue) suspect(id);
}

void ServerTable::excuse_silence() {
  for (auto& [id, server] : servers_)
    server.heard = std::max(server.heard, world_.clock().now() - patience_.silent_after);
}

std::vector<ServerId> ServerTable::ids() const {
  std::vector<ServerId> ids;
  for (const auto& [id, server] : servers_)
    ids.push_back(id);
  return ids;
}

std::vector<ServerId> ServerTable::alive_ids() const {
  std::vector<ServerId> found = ids();
  std::erase_if(found, [this](ServerId id) { return !alive(id); });
  return found;
}

bool ServerTable::knows_label(const std::string& label) const {
  return std::ranges::any_of(servers_, [&](const auto& entry) {
    return std::ranges::find(entry.second.labels, label) != entry.second.labels.end();
  });
}

ClusterView ServerTable::view() const {
  // During an upgrade, the first server that tells its disks must not attract the doubled parts of all chunks.
  const bool all_tell_disks = std::ranges::all_of(servers_, [](const auto& entry) {
    return std::ranges::none_of(entry.second.space.disks, [](const DiskReport& disk) {
      return disk.filesystem == 0 && disk_state(disk) == DiskState::kOk;
    });
  });
  std::vector<ServerView> views;
  const TimePoint now = world_.clock().now();
  for (const auto& [id, server] : servers_) {
    views.push_back({.server = id,
                     .domain = server.place,
                     .health = health(server),
                     .accepts_chunks = !server.draining && !in_maintenance(server),
                     .draining = server.draining,
                     .has_grants = server.draining && now < server.grants_until,
                     .slow = now < server.slow_until || hangs(id) || server.unreachable,
                     .expected_back = !server.draining && now < server.heard + patience_.dead_after * kPatienceWithMany,
                     .labels = label_bits(labels_, server.labels),
                     .total_bytes = server.space.total_bytes,
                     .free_bytes = server.space.free_bytes,
                     .promised_bytes = server.promised_bytes,
                     .copies_running = server.copies_running,
                     .copying_bytes = server.copying_bytes,
                     .copies_max = copies_tolerated(server),
                     .several_disks = all_tell_disks && uses_several_disks(server.space),
                     .disk_free_bytes = free_on_one_disk(server.space)});
  }
  const size_t fallen = wait_for_fallen(views);
  return ClusterView(std::move(views), fallen);
}

bool ServerTable::takes(ServerId id, uint64_t room_bytes) const {
  const LiveServer* server = find(id);
  return server && health(*server) == ServerHealth::kAlive && !server->draining && !in_maintenance(*server) &&
         server->space.free_bytes >= server->promised_bytes + room_bytes;
}

Result<std::vector<ServerId>> ServerTable::choose(const ChooseRequest& request, uint64_t seed) {
  if (servers_.size() >= kManyServers) {
    TimePoint now = world_.clock().now();
    if (!lottery_ || now >= lottery_until_) {
      lottery_.emplace(view());
      lottery_until_ = now + kLotteryFor;
    }
    auto fits = [this, &request](ServerId id) { return takes(id, request.room_bytes); };
    std::optional<std::vector<ServerId>> drawn = lottery_->draw(request, seed, fits);
    if (drawn) return std::move(*drawn);
  }
  const ClusterView now = view();
  Result<std::vector<ServerId>> chosen = choose_servers(now, request, seed);
  if (chosen && chosen->size() >= request.count) return chosen;
  // promised_bytes is an estimate, and far too high for small files: it alone must not make a server full.
  std::vector<const ServerView*> promised = can_write(now, request).takers;
  std::erase_if(promised, [&request](const ServerView* server) { return has_room(*server, request); });
  for (const ServerView* server : promised)
    find(server->server)->promised_bytes = 0;
  return promised.empty() ? chosen : choose_servers(view(), request, seed);
}

size_t ServerTable::alive_count() const {
  size_t count = 0;
  for (const auto& [id, server] : servers_)
    count += health(server) == ServerHealth::kAlive;
  return count;
}

bool ServerTable::expects_space() const {
  return std::ranges::any_of(servers_, [this](const auto& entry) {
    return entry.second.freed.expected() && health(entry.second) == ServerHealth::kAlive;
  });
}

}  // namespace cairn
