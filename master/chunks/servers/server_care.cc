#include "master/chunks/servers/server_care.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "common/base/log.h"
#include "common/coding/code.h"
#include "common/proto/disk_state.h"
#include "master/placement/parts_plan.h"
#include "master/placement/repair_plan.h"
#include "master/redundancy/spread.h"

namespace cairn {

namespace {

constexpr size_t kLabelBytesMax = 32;

// The bytes by which the data of the draining servers grows, unless each disk that can take it compresses.
uint64_t growth_by_draining(const ServerTable& servers, const ClusterView& view) {
  uint64_t saved = 0;
  bool all_compress = true;
  for (const ServerView& server : view.servers()) {
    const LiveServer* live = servers.find(server.server);
    if (live == nullptr) continue;
    if (server.draining) saved += live->space.saved_bytes;
    if (!server.draining && server.takes_chunks())
      all_compress &= !live->space.disks.empty() && std::ranges::all_of(live->space.disks, &DiskReport::compresses);
  }
  return all_compress ? 0 : saved;
}

// The highest goal of the chunks that are stored in copies, or the default goal if that is higher.
Goal highest_goal(const Machine& machine) {
  Goal highest = machine.cluster().default_goal;
  const Census census = machine.census();
  for (const auto& [spread, amount] : census.amounts) {
    const Goal goal = Spread::unpack(spread).goal;
    if (amount.chunks > 0 && !code_of(goal)) highest = highest.at_least(goal);
  }
  return highest;
}

// The reason why the server's chunks cannot all move to other servers; empty if they can.
std::string what_hinders(const ServerTable& servers, ServerId leaving, Goal goal, bool has_parts) {
  const ClusterView view = servers.view();
  const Writability others = can_write(view, {.count_min = goal.servers_needed(), .free_percent = kFreeForMoves});
  uint64_t room = 0;
  uint64_t used = growth_by_draining(servers, view);
  for (const ServerView& server : view.servers()) {
    if (server.draining) {
      used += server.total_bytes - std::min(server.total_bytes, server.free_bytes);
    } else if (server.takes_chunks()) {
      room += server.room_bytes() - std::min(server.room_bytes(), server.total_bytes / 100 * kFreeForMoves);
    }
  }
  if (others.accepting < goal.servers_needed()) {
    return fmt::format("only {} other chunkservers accept chunks: files with goal {} stay on it until there are more",
                       others.accepting, goal.copies());
  }
  if (has_parts && machines_for_parts(view, leaving) < kFourPlusTwo.machines_needed()) {
    return fmt::format(
        "coded files need {} machines: their parts stay on this server until another machine accepts chunks",
        kFourPlusTwo.machines_needed());
  }
  // Only an estimate: `used` includes other files on the same disks, and chunks may have lower goals.
  if (room < used || !others || (has_parts && plan_parts(view, kFourPlusTwo, /*label=*/0, /*seed=*/0).empty()))
    return "the other chunkservers may have too little free space: if chunks stay, add chunkservers or disks";
  return {};
}

// A maintenance outlasts the return of its server, so those of a rolling reboot can add up.
std::string what_hinders_writers(const ClusterView& view, uint8_t min_copies) {
  const Writability found = can_write(view, new_data(min_copies));
  if (found) return {};
  return fmt::format(
      "files with min_copies {} cannot be written now, because {} chunkservers accept new chunks; "
      "'cairn server maintenance ID 0' ends a maintenance",
      min_copies, found.takers.size());
}

std::string what_hinders_disks(const SpaceReport& space) {
  uint64_t used = 0, room = 0;
  const bool expands = std::ranges::any_of(
      space.disks, [](const DiskReport& disk) { return disk_state(disk) == DiskState::kOk && !disk.compresses; });
  for (const DiskReport& disk : space.disks) {
    if (disk_state(disk) == DiskState::kDraining)
      used += disk.total_bytes - std::min(disk.total_bytes, disk.free_bytes) + (expands ? disk.saved_bytes : 0);
    if (disk_state(disk) == DiskState::kOk) room += disk.free_bytes;
  }
  if (room >= used) return {};
  return "its other disks may have too little free space: if chunks stay, add a disk, or drain the whole chunkserver";
}

std::string unknown_survival(const Error& because) {
  return "what the data will survive is not known, because " + because.context;
}

// Marks the directory in the leader's copy of the server's report, because a script may drain the next one before the
// next heartbeat. Returns the losses that the data will no longer survive. `facts` are from before the drain.
std::string note_drained_disk(LiveServer& live, const CareForServerRequest& request,
                              const Result<SurvivalFacts>& facts) {
  for (DiskReport& disk : live.space.disks) {
    if (disk.folder == request.folder) disk.state = "draining";
  }
  if (!facts) return unknown_survival(facts.error());
  return warning_about_leaving_disk(*facts, request.server, disks_taking_data(live.space).size());
}

}  // namespace

Task<Result<CareForServerReply>> care_for_server(ChunkRoom& room, const SurvivalWatch& survival,
                                                 CareForServerRequest request) {
  Result<ServerRecord> record = room.core.machine().server(request.server);
  if (!record) co_return Error(ErrorCode::kNotFound, "no such chunkserver: " + to_string(request.server));
  CareForServerReply reply;
  if (const LiveServer* live = room.servers.find(request.server)) reply.chunks = live->space.chunks;
  const bool drains = request.care == ServerCare::kDrain;
  if (!request.folder.empty()) {
    const Result<SurvivalFacts> facts = survival.facts();
    SetDiskRequest order{.folder = request.folder, .draining = drains};
    auto done = co_await room.order(request.server, std::move(order));
    if (!done) co_return done.error().in("chunkserver " + record->address);
    LiveServer* live = room.servers.find(request.server);
    if (drains && live != nullptr) reply.less_safe = note_drained_disk(*live, request, facts);
    if (drains && live != nullptr) reply.warning = what_hinders_disks(live->space);
    co_return reply;
  }
  if (drains) {
    const Result<SurvivalFacts> facts = survival.facts();
    reply.less_safe = facts ? warning_about_leaving(*facts, request.server) : unknown_survival(facts.error());
  }
  SetServerCare care{
      .server = request.server, .draining = record->draining, .maintenance_until_ms = record->maintenance_until_ms};
  if (request.care == ServerCare::kMaintenance) {
    care.maintenance_until_ms = request.for_ms == 0 ? 0 : room.core.log_time_ms() + request.for_ms;
  } else {
    care.draining = drains;
  }
  Result<ReplyBody> done = co_await room.core.propose(SetServerCare(care));
  if (!done) co_return done.error();
  record->draining = care.draining;
  record->maintenance_until_ms = care.maintenance_until_ms;
  room.servers.care_for(request.server, *record, room.core.log_time_ms());
  log_info("master.server_care", "server={} draining={} maintenance_ms={}", request.server, care.draining,
           request.for_ms);
  if (drains) {
    const Goal goal = room.core.machine().cluster().default_goal;
    const bool has_parts = room.core.machine().counters().cold.coded_chunks() > 0;
    reply.warning = what_hinders(room.servers, request.server, goal, has_parts);
    // A few chunks with a higher goal must not hide an obstacle for most data.
    if (reply.warning.empty())
      reply.warning = what_hinders(room.servers, request.server, highest_goal(room.core.machine()), has_parts);
  } else if (request.care == ServerCare::kMaintenance && request.for_ms > 0) {
    const Result<InodeRecord> root = co_await room.inode(kRootInode);
    if (root) reply.warning = what_hinders_writers(room.servers.view(), room.least_copies(root->attributes.min_copies));
  }
  room.marked_some.notify_all();
  co_return reply;
}

Task<Result<EmptyReply>> set_balancing(ChunkRoom& room, bool off) {
  Result<ReplyBody> done = co_await room.core.propose(SetBalancing{off});
  if (!done) co_return done.error();
  co_return EmptyReply{};
}

Task<Result<uint8_t>> number_of_label(ChunkRoom& room, std::string label) {
  for (bool named = false;; named = true) {
    const std::vector<std::string> labels = room.core.machine().cluster().labels;
    const auto found = std::ranges::find(labels, label);
    if (found != labels.end()) {
      room.servers.set_labels(labels);
      co_return static_cast<uint8_t>(found - labels.begin() + 1);
    }
    if (named) co_return Error(ErrorCode::kConflict, "the label could not be registered");
    if (label.size() > kLabelBytesMax) co_return Error(ErrorCode::kInvalid, "a label has at most 32 bytes");
    if (!room.servers.knows_label(label))
      co_return Error(ErrorCode::kNotFound,
                      "no chunkserver or disk has the label '" + label + "' (chunkserver.labels, store.labels)");
    Result<ReplyBody> done = co_await room.core.propose(NameLabel{label});
    if (done.failed_with(ErrorCode::kNoSpace))
      co_return Error(ErrorCode::kNoSpace, "the cluster already has 15 labels, the maximum");
    if (!done) co_return done.error();
  }
}

}  // namespace cairn
