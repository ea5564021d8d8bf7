#include "master/chunks/repair/repair_steps.h"

#include <algorithm>
#include <utility>

#include "master/chunks/cold/part_repair.h"
#include "master/chunks/compare/sequences.h"

namespace cairn {

namespace {
// The number of large copies among which a server's capacity for copying is divided.
constexpr uint64_t kShares = 4;
constexpr uint64_t kPaceMin = kMiB;

Result<void> check_allowed_stops(const ChunkRoom& room, const RepairStep& step, const ChunkRecord& chunk) {
  const auto is_up = [&room](ServerId server) { return room.servers.alive(server); };
  const bool moves = step.need == RepairNeed::kMove && step.replaced;
  if (!moves || !room.allowed_stops.forbid_move(chunk, *step.replaced, step.target, is_up, room.now())) return {};
  return Error(ErrorCode::kBusy, "the move waits, because 'cairn ok-to-stop' has just allowed its target to stop");
}
}  // namespace

void RepairSteps::begin(RepairStep step, std::function<void(bool)> ended) {
  room_.running.insert(step.chunk);
  ++running_;
  count(step, true);
  tasks_.spawn(run(std::move(step), std::move(ended)));
}

void RepairSteps::count(const RepairStep& step, bool begins) {
  if (step.kind == RepairStep::Kind::kDrop) return;
  for (ServerId server : {step.source, step.target}) {
    LiveServer* live = room_.servers.find(server);  // a new entry if the server was removed and has returned
    if (!live) continue;
    if (begins) {
      ++live->copies_running;
      live->copying_bytes += step.bytes;
    } else {
      live->copies_running -= std::min<uint32_t>(live->copies_running, 1);
      live->copying_bytes -= std::min<uint64_t>(live->copying_bytes, step.bytes);
    }
  }
}

uint64_t RepairSteps::pace_of(const RepairStep& step) const {
  if (step.need == RepairNeed::kLastCopy) return 0;
  const uint64_t least = room_.copy_budget(std::array{step.source, step.target});
  return least == 0 ? 0 : std::max(least / kShares, kPaceMin);
}

Task<void> RepairSteps::run(RepairStep step, std::function<void(bool)> ended) {
  const std::vector<ChunkId> relatives = co_await families_.relatives(step);
  if (!relatives.empty()) {
    co_await families_.lock(step, relatives);
    const ServerId target = co_await families_.target(step, relatives);
    count(step, false);
    step.target = target;
    count(step, true);
  }
  const bool done = co_await carry_out(step);
  if (!relatives.empty()) {
    const bool moved = done && step.kind == RepairStep::Kind::kCopy && step.need == RepairNeed::kMove && step.replaced;
    if (moved) co_await take_along(step, relatives);
    families_.unlock(step.chunk);
  }
  count(step, false);
  --running_;
  if (ended) ended(done);
  room_.repaired.notify_all();
}

Task<void> RepairSteps::take_along(RepairStep moved, std::vector<ChunkId> relatives) {
  for (ChunkId relative : relatives) {
    std::optional<RepairStep> step = co_await families_.follower(moved, relative);
    if (families_.repair_waits()) co_return;
    if (!step || !room_.running.insert(relative).second) continue;
    const bool done = co_await carry_out(*step);
    if (!done) co_return;
  }
}

Task<bool> RepairSteps::carry_out(RepairStep step) {
  const ChunkId chunk = step.chunk;
  Result<void> done;
  switch (step.kind) {
    case RepairStep::Kind::kCopy:
      if (step.replaced) room_.moving[chunk] = {.from = *step.replaced, .to = step.target};
      done = co_await copy(step);
      room_.moving.erase(chunk);
      break;
    case RepairStep::Kind::kDrop:
      done = co_await drop(step);
      break;
    case RepairStep::Kind::kJoin:
      done = co_await join(step);
      break;
    case RepairStep::Kind::kPart:
      done = co_await place_part(room_, raises_, garbage_, step, pace_of(step));
      break;
  }
  if (done) {
    room_.retry.succeeded(chunk);
    if (step.target) rate_.copied(step.bytes, room_.now());
  } else {
    room_.chunk_log.failed("master.repair_failed", done.error(), "chunk={}", chunk);
    room_.retry.failed(chunk, room_.now());
  }
  room_.running.erase(chunk);
  // Another of its copies may be misplaced, or another part lost. A repair also takes a worse server if the best one
  // is busy.
  if (done && (step.need == RepairNeed::kMove || step.kind != RepairStep::Kind::kJoin)) room_.look_again(chunk);
  co_return done.has_value();
}

Task<Result<void>> RepairSteps::copy(RepairStep step) {
  Result<uint64_t> sequence = uint64_t{0};
  {
    // From now on, no writer gets the chunk under this version, because Handovers::take() looks at `running`. A writer
    // that got it earlier is noticed here. One that comes later gets a new version, and the copy is discarded.
    ChunkLock lock = co_await room_.lock(step.chunk);
    Result<ChunkRecord> found = co_await room_.record(step.chunk);
    if (!found) co_return found.error();
    if (found->version != step.version || found->state != ChunkState::kSealed) co_return Result<void>();
    // It has followed a relative since the step was planned.
    if (step.need == RepairNeed::kMove && step.replaced && !found->replica_on(*step.replaced)) co_return Result<void>();
    // The target was drained since then. An administrator may already have learned that it can stop.
    const LiveServer* target = room_.servers.find(step.target);
    if (step.need == RepairNeed::kMove && target && target->draining) co_return Result<void>();
    if (const Result<void> allowed = check_allowed_stops(room_, step, *found); !allowed) co_return allowed;
    sequence = found->sequence;
    if (needs_comparing(room_, *found)) sequence = co_await check_replicas(&room_, {step.chunk, *found});
    if (!sequence) co_return sequence.error();
  }
  Result<bool> replaces_garbage = co_await garbage_.hold(step.target, step.chunk, step.version);
  if (!replaces_garbage) co_return replaces_garbage.error();
  std::vector<Raises::Answer> copied = co_await raises_.order_copies(step.chunk, step.version, *sequence, step.source,
                                                                     {step.target}, true, pace_of(step), true);
  if (copied.empty()) co_return Error(ErrorCode::kUnavailable, "copying to chunkserver " + to_string(step.target));
  ChunkLock lock = co_await room_.lock(step.chunk);
  Result<ChunkRecord> found = co_await room_.record(step.chunk);
  if (found ? found->version > step.version : found.failed_with(ErrorCode::kNotFound)) {
    // The chunk was written or removed meanwhile. If this proposal fails, the audit finds the useless copy.
    (void)co_await room_.core.propose(AddGarbage{step.target, {{step.chunk, step.version}}}, true);
    co_return Result<void>();
  }
  if (!found) co_return found.error();
  if (found->version != step.version || found->state != ChunkState::kSealed) co_return Result<void>();  // outdated
  if (*replaces_garbage) {
    Result<ReplyBody> kept =
        co_await room_.core.propose(RemoveGarbage{.server = step.target, .chunks = {step.chunk}}, true);
    if (!kept) co_return kept.error();
  }
  SetReplicas set{.chunk = step.chunk, .expected_version = step.version, .replicas = {}};
  for (const ReplicaRecord& replica : found->replicas) {
    if (replica.server == step.target || replica.server == step.replaced) continue;
    set.replicas.push_back({.server = replica.server, .state = replica.state});
  }
  set.replicas.push_back(copied.front().spec());
  Result<ReplyBody> done = co_await room_.core.propose(std::move(set));
  if (!done) co_return done.error();
  room_.chunk_log.done(ChunkLog::Done::kRepaired, 1, "master.repaired", "chunk={} version={} source={} target={}",
                       step.chunk, step.version, step.source, step.target);
  co_return Result<void>();
}

// A usable copy is dropped only if the others answer now: a server that has just died still counts as up.
Task<Result<void>> RepairSteps::drop(RepairStep step) {
  ChunkLock lock = co_await room_.lock(step.chunk);
  Result<ChunkRecord> found = co_await room_.record(step.chunk);
  if (!found) co_return found.error();
  if (needs_comparing(room_, *found)) {  // the copies that stay may be outdated
    const Result<uint64_t> checked = co_await check_replicas(&room_, {step.chunk, *found});
    if (!checked) co_return checked.error();
  }
  if (const ServerId leaving = step.replaced.value(); is_current_on(*found, leaving) && room_.servers.alive(leaving)) {
    const Result<void> confirmed = co_await confirm_other_copies(&room_, {step.chunk, *found}, leaving);
    if (!confirmed) co_return confirmed;
  }
  SetReplicas set{.chunk = step.chunk, .expected_version = step.version, .replicas = {}};
  for (const ReplicaRecord& replica : found->replicas) {
    if (replica.server != step.replaced) set.replicas.push_back({.server = replica.server, .state = replica.state});
  }
  Result<ReplyBody> done = co_await room_.core.propose(std::move(set), true);
  if (!done) co_return done.error();
  co_return Result<void>();
}

// The version bump interrupts the writer, which then continues with the new replica. It waits at most as long as
// copying one chunk takes. A chunk that a snapshot shows is sealed instead, and copied in a later step.
Task<Result<void>> RepairSteps::join(RepairStep step) {
  ChunkLock lock = co_await room_.lock(step.chunk);
  Result<ChunkRecord> found = co_await room_.record(step.chunk);
  if (!found) co_return found.error();
  if (found->version != step.version || found->state != ChunkState::kOpen || found->pending) co_return Result<void>();
  const bool frozen = co_await raises_.is_in_snapshot({step.chunk, *found});
  if (frozen) {
    const Result<void> sealed = co_await raises_.recover_locked(step.chunk);
    co_return sealed;
  }
  if (const Result<void> allowed = check_allowed_stops(room_, step, *found); !allowed) co_return allowed;
  std::vector<ServerId> without, joiners;
  if (step.target) {
    // A writer's chain must reach min_copies in one bump. If one joiner is too few, raise() chooses them all.
    const auto stays = [&](ServerId server) { return server != step.replaced && room_.servers.alive(server); };
    if (found->redundancy(stays).copies() + 1 >= found->min_copies) joiners.push_back(step.target);
  } else {
    const Result<void> spare = co_await confirm_other_copies(&room_, {step.chunk, *found}, step.replaced.value());
    if (!spare) co_return spare;
  }
  if (step.replaced) without.push_back(*step.replaced);
  Result<Raises::Raised> raised = co_await raises_.raise(step.chunk, found->session, without, false, joiners);
  if (!raised) co_return raised.error();
  co_return Result<void>();
}

}  // namespace cairn
