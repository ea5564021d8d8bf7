#include "master/chunks/survival/survival_watch.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <utility>

#include "common/base/log.h"
#include "common/proto/disk_state.h"

namespace cairn {

namespace {
constexpr Duration kWatchEvery = std::chrono::seconds(1);
constexpr Duration kJudgeEvery = std::chrono::seconds(10);
constexpr int kPauseInCensus = 3;  // times the duration of a step: other changes keep three quarters of the log's time

// All servers that count as up have been heard since this time.
TimePoint all_heard_since(const ServerTable& servers) {
  TimePoint since = kNever;
  for (const ServerId id : servers.alive_ids())
    since = std::min(since, servers.find(id)->heard);
  return since;
}
}  // namespace

// One unknown disk may be any disk.
std::set<uint64_t> disks_taking_data(const SpaceReport& space) {
  std::set<uint64_t> disks;
  for (const DiskReport& disk : space.disks) {
    if (disk_state(disk) == DiskState::kOk) disks.insert(disk.device);
  }
  return disks.contains(0) ? std::set<uint64_t>() : disks;
}

void SurvivalWatch::start() {
  servers_due_ = room_.now() + std::chrono::milliseconds(room_.options.server_dead_ms);
  tasks_.spawn(run());
}

// The servers of a machine that has rebooted report its new boot id one after the other. So different ids only mean
// different machines if each server was heard after the other one has registered.
SurvivalWatch::Fit SurvivalWatch::fit_of(const Census& census) const {
  if (census.next == kNoCensus) return Fit::kWrong;
  Fit fit = Fit::kExact;
  std::map<std::string, uint64_t> machines;
  std::map<uint64_t, const LiveServer*> first_up;  // by machine
  for (const auto& [id, record] : room_.core.machine().servers()) {
    const auto found = census.places.find(id);
    if (found == census.places.end() || found->second.domain != record.domain) return Fit::kWrong;
    if (record.boot_id.empty()) continue;
    const uint64_t machine = found->second.machine;
    if (machines.try_emplace(record.boot_id, machine).first->second != machine) return Fit::kWrong;
    if (!room_.servers.alive(id)) continue;
    const LiveServer& live = *room_.servers.find(id);
    const LiveServer& other = *first_up.try_emplace(machine, &live).first->second;
    if (live.place.machine() != other.place.machine() && live.heard > other.since && other.heard > live.since)
      fit = Fit::kTooClose;
  }
  return fit;
}

Result<void> SurvivalWatch::check_usable(const Census& census) const {
  const auto unknown = [](std::string because) { return Error(ErrorCode::kBusy, std::move(because)); };
  if (room_.restoring()) return unknown("the restored metadata is being compared with the chunkservers");
  if (room_.servers.cut_off()) return unknown("the leader cannot call most chunkservers");
  const bool fits = fit_of(census) != Fit::kWrong;
  if (!fits || census.next != kCensusComplete) {
    const double done = fits ? static_cast<double>(census.next) : 0;
    const auto all = static_cast<double>(room_.core.machine().counters().next_chunk);
    return unknown(fmt::format("the masters are counting where the chunks are ({:.0f} %)", 100 * done / all));
  }
  const auto has_reported = [this](ServerId id) {
    const LiveServer& live = *room_.servers.find(id);
    return live.reported && !live.only_old_connection;
  };
  if (room_.now() < servers_due_ && !std::ranges::all_of(room_.servers.ids(), has_reported))
    return unknown("the leader is new, and has not heard all chunkservers yet");
  return {};
}

JudgedServer SurvivalWatch::judged_server(ServerId id, const ServerPlace& place) const {
  using enum JudgedServer::Presence;
  const LiveServer* live = room_.servers.find(id);
  if (live == nullptr) return {.address = to_string(id), .place = place, .presence = kRemoved};
  const bool checked = room_.servers.copies_count(id);
  std::set<uint64_t> members;
  for (const DiskReport& disk : live->space.disks) {
    if (disk_state(disk) == DiskState::kFailed) continue;
    members.insert(disk.device);
    members.insert(disk.members.begin(), disk.members.end());
  }
  return {.address = live->address,
          .place = place,
          .presence = !room_.servers.alive(id) ? kDown
                      : checked                ? kPresent
                                               : kUnchecked,
          .draining = live->draining,
          .disks = disks_taking_data(live->space),
          .parts_apart = live->space.parts_apart,
          .members = std::move(members),
          .labels_known = live->incarnation != 0};
}

Result<SurvivalFacts> SurvivalWatch::facts(std::span<const ServerId> without) const {
  Census census = room_.core.machine().census();
  if (const Result<void> usable = check_usable(census); !usable) return usable.error();
  DownCopies::Read read = down_.read_since(census.weakened_at);
  std::map<ServerId, JudgedServer> servers;
  std::map<uint64_t, const LiveServer*> first_up;  // by machine
  const TimePoint all_heard = all_heard_since(room_.servers);
  for (const auto& [id, place] : census.places) {
    JudgedServer& server = servers[id] = judged_server(id, place);
    // The numbers of disks can be compared only within one boot of their machine.
    if (const LiveServer* live = room_.servers.alive(id) ? room_.servers.find(id) : nullptr) {
      const LiveServer* other = first_up.try_emplace(place.machine, live).first->second;
      if (live->place.machine() != other->place.machine()) server.disks.clear();
      // A server that was not heard since this one's reboot may have run on the same machine before it.
      if (live->space.chunks > 0 && all_heard < live->booted) server.presence = JudgedServer::Presence::kUnchecked;
    }
    if (contains(without, id)) server.presence = JudgedServer::Presence::kDown;
    if (contains(read.servers, id)) server.presence = JudgedServer::Presence::kDownAndRead;
  }
  return SurvivalFacts{.view = room_.servers.view(),
                       .layout = LossLayout(std::move(servers)),
                       .recorded = std::move(census.amounts),
                       .down = std::move(read.chunks),
                       .default_goal = room_.core.machine().cluster().default_goal};
}

Judgement SurvivalWatch::judge(std::span<const ServerId> without) const {
  const Result<SurvivalFacts> known = facts(without);
  return known ? judge_survival(*known) : Judgement{.survival = {.unknown_because = known.error().context}};
}

Task<void> SurvivalWatch::run() {
  for (;;) {
    const Census census = room_.core.machine().census();
    const bool again = fit_of(census) != Fit::kExact;
    Duration pause = kWatchEvery;
    if (!again && census.next == kCensusComplete) {
      hasten_moves();
    } else {
      const TimePoint began = room_.now();
      if (again) log_info("master.census", "chunks={}", room_.core.machine().counters().chunks);
      const Result<ReplyBody> counted = co_await room_.core.propose(TakeCensus{.again = again});
      if (counted) pause = std::min(pause, (room_.now() - began) * kPauseInCensus);
    }
    (void)co_await tasks_.sleep_for(pause);
  }
}

// Otherwise repair would find misplaced chunks only in its hourly pass. Open chunks cannot move, so they alone
// cause no pass after an election.
void SurvivalWatch::hasten_moves() {
  if (room_.now() < judged_ + kJudgeEvery) return;
  judged_ = room_.now();
  const Judgement judgement = judge();
  if (!judgement.survival.known) return;
  if (judgement.movable_chunks > movable_chunks_.value_or(room_.core.machine().counters().open))
    repair_.look_for_misplaced();
  movable_chunks_ = judgement.movable_chunks;
}

}  // namespace cairn
