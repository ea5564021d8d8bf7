#include "master/chunks/servers/reach_watch.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "common/proto/voter_state.h"

namespace cairn {

namespace {
constexpr Duration kReachTick = std::chrono::seconds(1);
constexpr Duration kReachRound = std::chrono::seconds(10);
constexpr size_t kChecksPerTickMax = 50;                  // each costs a TLS handshake
constexpr Duration kReachWait = std::chrono::seconds(4);  // twice as long as mounts wait for a connection
constexpr int kReachAttempts = 3;
constexpr Duration kAllSilentMax = std::chrono::seconds(30);  // longer than a restart of all chunkservers
constexpr Duration kStepAsideWait = std::chrono::seconds(2);
constexpr Duration kStepAsideRetry = std::chrono::minutes(1);
constexpr Duration kAllMastersTried = std::chrono::minutes(10);  // each needs less than a minute
constexpr Duration kStepAsidePauseMax = std::chrono::hours(24);
}  // namespace

Task<void> ReachWatch::run() {
  for (TimePoint round = room_.now();;) {
    (void)co_await tasks_.sleep_for(kReachTick);
    if (room_.now() >= round + kReachRound) round = room_.now();
    begin_checks(round);
    judge_leader();
    judge_silence();
    if (room_.now() >= step_aside_at_) co_await step_aside();
  }
}

// Servers are checked in rounds, so that a fault of the leader shows on most of them before any counts as gone.
void ReachWatch::begin_checks(TimePoint round) {
  std::vector<std::pair<TimePoint, ServerId>> due;
  for (const ServerId id : room_.servers.ids()) {
    const LiveServer& server = *room_.servers.find(id);
    const Check& last = checks_[id];
    if (last.running || !room_.servers.sends_heartbeats(server)) continue;
    if (server.unreachable || last.began < std::max(round, server.since)) due.emplace_back(last.began, id);
  }
  std::ranges::sort(due);
  for (const ServerId id : due | std::views::take(kChecksPerTickMax) | std::views::values) {
    checks_[id].began = room_.now();
    checks_[id].running = true;
    tasks_.spawn(check(id));
  }
}

// A failed call counts only if a heartbeat of the same process follows. Otherwise the server is simply down.
Task<void> ReachWatch::check(ServerId id) {
  const LiveServer* server = room_.servers.find(id);
  for (int attempt = 1; server != nullptr; ++attempt) {
    const uint64_t incarnation = server->incarnation;
    const Result<void> reached = co_await call(id, server->address, incarnation);
    const TimePoint ended = room_.now();
    const bool busy = reached.failed_with(ErrorCode::kOverload) || reached.failed_with(ErrorCode::kTimeout);
    if (busy && checks_[id].confirmed == incarnation) break;
    if (!reached) (void)co_await tasks_.sleep_for(std::chrono::milliseconds(room_.options.heartbeat_ms * 3 / 2));
    server = room_.servers.find(id);
    if (server == nullptr || server->incarnation != incarnation || (!reached && server->beat <= ended)) break;
    if (reached || attempt == kReachAttempts) {
      note(id, reached);
      break;
    }
  }
  checks_[id].running = false;
}

// Uses a new connection, because firewalls let established ones pass. A failure to connect is kUnavailable, so
// kTimeout means that a server has greeted.
Task<Result<void>> ReachWatch::call(ServerId id, std::string address, uint64_t incarnation) {
  const Result<Address> parsed = parse_address(address);
  if (!parsed) co_return parsed.error();
  RpcClient client(room_.core.world(), *parsed,
                   {.hello = connections_.hello(), .connect_timeout = kReachWait, .keep_alive = Duration::zero()});
  const StatChunksRequest request{.header = room_.header(id), .chunks = {}};
  const auto answer = co_await typed_call(client, request, {.deadline = room_.now() + 2 * kReachWait});
  co_await client.stop();
  if (!answer) co_return answer.error();
  if (answer->reply.incarnation != incarnation)
    co_return Error(ErrorCode::kConflict, "another process answers at this address");
  co_return Result<void>();
}

void ReachWatch::note(ServerId id, const Result<void>& reached) {
  LiveServer& server = *room_.servers.find(id);
  if (reached) {
    checks_[id].confirmed = server.incarnation;
    server.only_old_connection = false;
    if (!server.unreachable) return;
    log_info("master.server_reachable", "server={} address={}", id, server.address);
    server.unreachable.reset();
    if (!server.reported) server.ask_again = true;  // its comparison may be in a long pause
  } else {
    if (!server.unreachable) {
      log_warning("master.server_unreachable", "server={} address={} error={}", id, server.address,
                  quoted(reached.error().message()));
    }
    server.unreachable = reached.error();
    room_.servers.suspect(id);
  }
  judge_leader();
}

void ReachWatch::judge_leader() {
  size_t running = 0;
  size_t unreachable = 0;
  for (const ServerId id : room_.servers.ids()) {
    const LiveServer& server = *room_.servers.find(id);
    if (!room_.servers.sends_heartbeats(server)) continue;
    ++running;
    if (server.unreachable && !room_.servers.in_maintenance(server)) ++unreachable;
  }
  const bool cut_off = 2 * unreachable > running;
  if (running == 0 || room_.servers.cut_off() == cut_off) return;
  room_.servers.set_cut_off(cut_off);
  if (!cut_off) {
    room_.servers.excuse_silence();
    step_aside_at_ = kNever;
    return;
  }
  log_warning("master.cut_off", "unreachable={} chunkservers={}", unreachable, running);
  plan_step_aside();
}

// The leader cannot tell whether all chunkservers are down, or only cut off from it. So each master gets a turn.
void ReachWatch::judge_silence() {
  const ServerTable& servers = room_.servers;
  const std::vector<ServerId> ids = servers.ids();
  const auto is_heard = [&](ServerId id) { return servers.sends_heartbeats(*servers.find(id)); };
  const auto is_excused = [&](ServerId id) { return servers.in_maintenance(*servers.find(id)); };
  if (room_.restoring() || std::ranges::any_of(ids, is_heard) || std::ranges::all_of(ids, is_excused)) {
    patient_until_ = kNever;
    if (!servers.cut_off()) step_aside_at_ = kNever;
    return;
  }
  patient_until_ = std::min(patient_until_, room_.now() + kAllSilentMax);
  if (room_.now() < patient_until_ || step_aside_at_ != kNever) return;
  log_warning("master.cut_off", "unreachable={} chunkservers={}", ids.size(), ids.size());
  plan_step_aside();
}

void ReachWatch::plan_step_aside() {
  // If the leadership has come back so soon, the other masters probably have the same fault.
  auto& [at, pause] = connections_.stepped_aside();
  const bool came_back = room_.now() < at + kAllMastersTried;
  pause = came_back ? std::clamp(2 * pause, kAllMastersTried, kStepAsidePauseMax) : Duration::zero();
  step_aside_at_ = room_.now() + pause;
}

// Masters follow each other in the order of their ids, so that each gets its turn. A success destroys this object.
Task<void> ReachWatch::step_aside() {
  step_aside_at_ = room_.now() + kStepAsideRetry;
  const MasterId self = room_.core.log().status().master;
  std::vector<GroupMember> members = room_.core.log().members();
  std::ranges::sort(members, {}, [self](const GroupMember& member) { return member.master.value - self.value; });
  for (const GroupMember& member : members) {
    if (member.master == self || member.role != GroupRole::kVoter || member.silent_ms > kVoterSilentMs) continue;
    connections_.stepped_aside().at = room_.now();
    const Result<void> handed =
        co_await room_.core.log().transfer_leadership(member.master, room_.now() + kStepAsideWait);
    if (handed) co_return;
    log_warning("master.still_leading", "error={}", quoted(handed.error().message()));
  }
}

}  // namespace cairn
