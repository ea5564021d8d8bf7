#include "master/chunks/writing/raises.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/units.h"
#include "master/chunks/compare/sequences.h"
#include "master/chunks/space/cold_room.h"
#include "master/namespace/trees/history.h"
#include "master/placement/choose.h"

namespace cairn {

struct Raises::Round {
  explicit Round(Executor& executor) : changed(executor) {}
  std::vector<ServerId> waiting;  // have not answered yet
  std::vector<Answer> answers;
  bool patient = false;
  Condition changed;
};

namespace {
constexpr int kConflictsMax = 5;
constexpr size_t kDoubtedMax = 10'000;
// To record a version is one small write. A server that takes longer hangs, unless it is busy.
constexpr Duration kRaiseHangs = std::chrono::milliseconds(1500);
constexpr Duration kSlowRaiseHangs = std::chrono::milliseconds(200);  // for servers that were slow recently
constexpr Duration kJoinerWaitMin = std::chrono::seconds(5);
constexpr size_t kRefusingServersMax = 6;  // FullReplicas remembers so many attempts, even with the longest pauses

// Whether a new chunk would lose its last copy outside drained servers. These may already count as emptied, because the
// chunk had that copy (is_grant_on_drained).
bool is_left_to_drained(const ServerTable& servers, const ChunkRecord& chunk, const std::vector<ServerId>& staying) {
  const auto is_drained = [&servers](ServerId id) {
    const LiveServer* live = servers.find(id);
    return live != nullptr && live->draining;
  };
  return chunk.refs == 0 && std::ranges::all_of(staying, is_drained) &&
         !std::ranges::all_of(chunk.replicas, is_drained, &ReplicaRecord::server);
}
}  // namespace

Task<void> Raises::order_raise_one(ChunkId chunk, uint64_t from, uint64_t to, ServerId server,
                                   std::shared_ptr<Round> round) {
  RaiseVersionRequest request{.chunk = chunk, .from_version = from, .to_version = to};
  const TimePoint give_up = room_.now() + kOvertimeMax;
  auto reply = co_await room_.order(server, request);
  while (reply.failed_with(ErrorCode::kTimeout) && room_.servers.busy(server) && room_.now() < give_up)
    reply = co_await room_.order(server, request);
  if (reply) {
    round->answers.push_back({.server = server, .incarnation = reply->incarnation, .status = reply->status});
  } else if (reply.failed_with(ErrorCode::kNotFound)) {
    const LiveServer* live = room_.servers.find(server);
    round->answers.push_back({.server = server, .incarnation = live ? live->incarnation : 0, .found = false});
  } else {
    room_.chunk_log.failed("master.raise_refused", reply.error(), "chunk={} version={} server={}", chunk, to, server);
  }
  std::erase(round->waiting, server);
  round->changed.notify_all();
}

Task<std::vector<Raises::Answer>> Raises::order_raise(ChunkId chunk, uint64_t from, uint64_t to,
                                                      std::vector<ServerId> targets, size_t enough) {
  auto round = std::make_shared<Round>(room_.core.world().executor());
  round->waiting = targets;
  for (ServerId server : targets)
    tasks_.spawn(order_raise_one(chunk, from, to, server, round));
  const TimePoint begun = room_.now();
  auto slow = [this](ServerId server) { return room_.servers.slow(server); };
  auto busy = [this](ServerId server) { return room_.servers.busy(server); };
  TimePoint excused_until = begun;
  bool hang = false;  // the servers that have not answered
  while (!round->waiting.empty()) {
    if (hang && round->answers.size() >= enough) break;
    if (hang || enough == 0) {
      co_await round->changed.wait();
      continue;
    }
    const TimePoint until = begun + (std::ranges::all_of(round->waiting, slow) ? kSlowRaiseHangs : kRaiseHangs);
    Result<void> changed = co_await round->changed.wait_until(room_.clock(), std::max(until, excused_until));
    if (changed) continue;
    if (std::ranges::any_of(round->waiting, busy)) {
      excused_until = room_.now() + kSlowRaiseHangs;
      continue;
    }
    hang = true;
    for (ServerId server : round->waiting)
      room_.servers.found_slow(server);
  }
  // The chunk continues without the others, so their answers are ignored.
  std::vector<Answer> answers = round->answers;
  std::ranges::sort(answers, {}, &Answer::server);
  co_return answers;
}

Task<void> Raises::order_copy_one(CopyChunkRequest request, ServerId target, std::shared_ptr<Round> round) {
  const ChunkId chunk = request.chunk;
  const uint64_t version = request.version;
  const ServerId source = request.source.server;
  const Duration patience = room_.copy_patience(request.bytes_per_second);
  auto reply = co_await room_.order(target, request, room_.now() + patience);
  while (round->patient && reply.failed_with(ErrorCode::kWait))
    reply = co_await room_.order(target, request, room_.now() + patience);
  if (reply) {
    doubted_.erase({chunk, target});  // the new copy replaces the doubtful one
    round->answers.push_back({.server = target, .incarnation = reply->incarnation, .status = reply->status});
  } else {
    if (reply.failed_with(ErrorCode::kCorrupt)) co_await doubt_source(chunk, source);
    if (reply.failed_with(ErrorCode::kNoSpace)) found_full(chunk, target, version);
    if (reply.failed_with(ErrorCode::kMissingWrites)) co_await check_refusing_replica(&room_, chunk);
    if (reply.failed_with(ErrorCode::kOldVersion) && round->patient) co_await overtake(chunk, version, target);
    room_.chunk_log.failed("master.copy_failed", reply.error(), "chunk={} version={} source={} target={}", chunk,
                           version, source, target);
  }
  std::erase(round->waiting, target);
  round->changed.notify_all();
}

// No copy can overwrite a newer replica, and that replica is kept while the chunk lacks min_copies. So repair would
// never end. After the acceptance, the chunk therefore gets a version above all those of the earlier masters.
Task<void> Raises::overtake(ChunkId chunk, uint64_t version, ServerId target) {
  const Machine& machine = room_.core.machine();
  if (version >= machine.cluster().version_floor || machine.restore()) co_return;
  const StatChunksRequest question{.chunks = {chunk}};
  const Result<StatChunksReply> there = co_await room_.order(target, question);
  if (!there || there->chunks.empty() || there->chunks.front().version <= version) co_return;
  const ChunkLock lock = co_await room_.lock(chunk);
  const Result<ChunkRecord> found = co_await room_.record(chunk);
  if (!found || found->version != version || found->state != ChunkState::kSealed) co_return;
  // The bump would give up the copies on servers that are down.
  const auto is_up = [this](ServerId server) { return room_.servers.alive(server); };
  if (found->redundancy(is_up).copies() < found->redundancy().copies()) co_return;
  (void)co_await raise(chunk, SessionId{});  // after a failure, the next copy leads here again
}

// Never marks the last copy: what can be read of it is better than nothing.
Task<void> Raises::doubt_source(ChunkId chunk, ServerId source) {
  if (doubted_.size() >= kDoubtedMax) doubted_.clear();
  doubted_.emplace(chunk, source);
  Result<ChunkRecord> found = co_await room_.record(chunk);
  if (!found || found->redundancy().survivable_losses() == 0 || !is_current_on(*found, source)) co_return;
  co_await room_.mark_bad(source, {{.chunk = chunk, .version = found->version}});
}

// The version bump has recorded all members as good copies, so doubtful ones must be marked again.
Task<void> Raises::mark_doubted(ChunkId chunk, uint64_t version, const ChunkRecord& record,
                                std::vector<Answer> members) {
  size_t left = members.size();
  for (const Answer& member : members) {
    if (left <= record.min_copies || doubted_.erase({chunk, member.server}) == 0) continue;
    --left;
    co_await room_.mark_bad(member.server, {{.chunk = chunk, .version = version}});
  }
}

Task<std::vector<Raises::Answer>> Raises::order_copies(ChunkId chunk, uint64_t version, uint64_t sequence,
                                                       ServerId source, std::vector<ServerId> targets, bool seal,
                                                       uint64_t pace, bool patient) {
  auto round = std::make_shared<Round>(room_.core.world().executor());
  round->waiting = targets;
  round->patient = patient;
  const CopyChunkRequest request{
      .chunk = chunk,
      .version = version,
      .source = room_.address_of(source),
      .capability = room_.sign(chunk, version, SessionId{}, CapabilityRights::kCopy | CapabilityRights::kRead),
      .seal = seal,
      .bytes_per_second = pace,
      .sequence = sequence};
  for (ServerId target : targets)
    tasks_.spawn(order_copy_one(request, target, round));
  // Readers and the writer wait for a version bump, so it must not wait for a target whose disk hangs.
  const auto hangs = [this](ServerId server) { return !room_.servers.alive(server) || room_.servers.hangs(server); };
  const TimePoint judged_from = patient ? kNever : room_.now() + kJoinerWaitMin;
  while (!round->waiting.empty() && (room_.now() < judged_from || !std::ranges::all_of(round->waiting, hangs)))
    (void)co_await round->changed.wait_until(room_.clock(), room_.now() + 1s);
  std::vector<Answer> answers = round->answers;  // later ones are ignored
  std::ranges::sort(answers, {}, &Answer::server);
  co_return answers;
}

Task<Result<void>> Raises::abandon_decoding(ChunkId chunk, ChunkRecord record) {
  if (!record.pending) co_return Result<void>();
  const Result<ReplyBody> done = co_await room_.core.propose(AbandonRaise{chunk, record.pending->version}, true);
  co_return done ? Result<void>() : done.error();
}

// The writer continues with the remaining replicas if they are enough, and repair adds the others. Full servers are
// replaced immediately.
Result<std::vector<ServerId>> Raises::choose_joiners(ChunkId chunk, const ChunkRecord& record,
                                                     const std::vector<ServerId>& staying,
                                                     const std::vector<ServerId>& without,
                                                     const std::vector<ServerId>& full_ones, bool full) {
  const size_t copies = staying.size();
  const size_t least =
      std::max<size_t>(record.min_copies, is_left_to_drained(room_.servers, record, staying) ? copies + 1 : 0);
  const size_t wanted = full ? record.goal.copies() : least;
  if (copies >= wanted) return std::vector<ServerId>();
  ChooseRequest choose{.count = static_cast<uint32_t>(wanted - copies),
                       .count_min = static_cast<uint32_t>(least > copies ? least - copies : 1),
                       .excluded = without,
                       .label = record.goal.label()};
  for (const ReplicaRecord& replica : record.replicas)
    (contains(full_ones, replica.server) ? choose.excluded : choose.members).push_back(replica.server);
  std::vector<ServerId> refusing;
  for (const ServerId server : room_.servers.ids()) {
    if (is_full(chunk, server)) choose.excluded.push_back(server);
    if (room_.full.has_refused(chunk, server)) refusing.push_back(server);
  }
  const bool cold = !full && is_too_cold_to_write(record, copies);
  // The copies that a cold goal has removed do not return with a server, so waiting would not help.
  if (!full && record.goal_now().copies() < record.min_copies)
    choose.room_bytes = record.allocated_bytes + kLeastRoomBytes;
  Result<std::vector<ServerId>> chosen = room_.servers.choose(choose, room_.core.world().random().next_u64());
  // The write would fail, and most chunks stay short. A long one must not try nearly full servers forever. But the
  // bumps so far may have failed for other reasons, so a few servers that have not refused still get one attempt.
  const bool stuck = pace_.stuck(chunk);
  if (!chosen && full && copies < least && (!stuck || refusing.size() < kRefusingServersMax)) {
    ChooseRequest short_chunk = choose;
    short_chunk.room_bytes = kLeastRoomBytes;
    if (stuck) short_chunk.excluded.insert(short_chunk.excluded.end(), refusing.begin(), refusing.end());
    if (!stuck) choose.room_bytes = kLeastRoomBytes;
    chosen = room_.servers.choose(short_chunk, room_.core.world().random().next_u64());
  }
  // The last resort is a server whose replica is damaged or missing.
  const auto is_broken = [&record](ServerId server) {
    const ReplicaState state = record.replica_on(server)->state;
    return state == ReplicaState::kBad || state == ReplicaState::kMissing;
  };
  if (!chosen && copies < least && std::erase_if(choose.members, is_broken) > 0)
    chosen = room_.servers.choose(choose, room_.core.world().random().next_u64());
  if (chosen) return chosen;
  // As for a new chunk: if only few servers have free space, there are only few copies.
  if (copies >= least) return std::vector<ServerId>();
  if (cold && only_space_helps(chosen.error(), room_.servers, record)) return no_room_for_copies();
  if (full) return Error(ErrorCode::kNoSpace, "no other chunkserver has free space for chunk " + to_string(chunk));
  // Not kNoSpace, even if the others are full: servers that are down may return, and the writer still has its data.
  return Error(ErrorCode::kTooFewReplicas, "chunk " + to_string(chunk) + ": " + chosen.error().message());
}

Task<Result<Raises::Raised>> Raises::raise(ChunkId chunk, SessionId session, std::vector<ServerId> without, bool full,
                                           std::vector<ServerId> joiners, uint64_t synced) {
  Result<ChunkRecord> found = co_await room_.record(chunk);
  if (!found) co_return found.error();
  ChunkRecord record = std::move(*found);
  if (record.is_coded()) {
    const Result<void> abandoned = co_await abandon_decoding(chunk, record);
    co_return abandoned ? Error(ErrorCode::kConflict, "chunk " + to_string(chunk) + " is coded") : abandoned.error();
  }
  BeginRaise begin{.chunk = chunk,
                   .expected_version = record.version,
                   .expected_state = record.state,
                   .expected_pending = record.pending ? record.pending->version : 0,
                   .session = session};
  std::vector<ServerId> full_ones;  // on which the writer cannot continue
  for (const ReplicaRecord& replica : record.replicas) {
    if (replica.state != ReplicaState::kCurrent || contains(without, replica.server) ||
        !room_.servers.alive(replica.server))
      continue;
    const bool leaves = session && full && is_full(chunk, replica.server);
    (leaves ? full_ones : begin.survivors).push_back(replica.server);
  }
  const size_t copies = begin.survivors.size();
  if (copies == 0 && full_ones.empty())
    co_return Error(ErrorCode::kTooFewReplicas, "no replica of chunk " + to_string(chunk) + " answers");
  // A writer that is alive knows what it has synced, and the record knows that of a sealed chunk.
  const bool trusts_answers = !session && !full && record.state == ChunkState::kOpen;
  if (trusts_answers && copies == 1) {
    if (const Result<void> may = check_decides_alone(room_, chunk, record, begin.survivors.front()); !may)
      co_return may.error();
  }
  const std::vector<ServerId> wanted_joiners = joiners;
  if (session && joiners.empty()) {
    Result<std::vector<ServerId>> chosen = choose_joiners(chunk, record, begin.survivors, without, full_ones, full);
    if (!chosen) co_return chosen.error();
    joiners = std::move(*chosen);
  }
  // If all replicas are full, the joiners copy from one of them: each has all durable data.
  const bool all_full = copies == 0;
  if (all_full) begin.survivors = {full_ones.front()};
  begin.joiners = joiners;
  std::vector<ServerId> survivors = begin.survivors;
  Result<RaiseBegun> begun = co_await room_.core.propose_for<RaiseBegun>(std::move(begin), has_fences());
  // A survivor may have been marked since the record was read, because that does not take the chunk's lock.
  if (begun.failed_with(ErrorCode::kInvalid)) {
    found = co_await room_.record(chunk);
    if (found && found->replicas != record.replicas) {
      Result<Raised> again = co_await raise(chunk, session, std::move(without), full, wanted_joiners, synced);
      co_return again;
    }
  }
  if (!begun) co_return begun.error();
  if (session) pace_.begun(chunk, room_.now());
  // A recovery waits for all replicas, because any of them may have the most data.
  const size_t enough = session ? std::max<size_t>(record.min_copies, joiners.size() + 1) - joiners.size() : 0;
  std::vector<Answer> answers = co_await order_raise(chunk, record.version, begun->version, survivors, enough);
  if (answers.empty())
    co_return Error(ErrorCode::kTooFewReplicas, "no replica of chunk " + to_string(chunk) + " answers");
  if (trusts_answers && answers.size() == 1) {
    if (const Result<void> may = check_decides_alone(room_, chunk, record, answers.front().server); !may)
      co_return may.error();
  }
  const uint64_t highest =
      std::ranges::max(answers, {}, [](const Answer& one) { return one.status.sequence; }).status.sequence;
  // The replicas of a sealed chunk must be equal, also if its record has no sequence number or too low a one.
  if (record.state == ChunkState::kSealed) record.sequence = std::max(record.sequence, highest);
  record.sequence = std::max(record.sequence, synced);
  if (highest < record.sequence)
    co_return Error(ErrorCode::kTooFewReplicas, "only outdated replicas of chunk " + to_string(chunk) + " answer");
  if (session) {
    Result<Raised> raised =
        co_await finish_for_writer(chunk, begun->version, std::move(record), std::move(answers), joiners, all_full);
    co_return raised;
  }
  Result<Raised> raised = co_await finish_recovery(chunk, begun->version, std::move(record), std::move(answers), full);
  co_return raised;
}

bool Raises::is_full(ChunkId chunk, ServerId server) const {
  if (!room_.full.has_refused(chunk, server)) return false;
  const LiveServer* live = room_.servers.find(server);
  return room_.full.waits(chunk, server, room_.now()) || !live || live->space.free_bytes < kLeastRoomBytes;
}

void Raises::forget_old() {
  pace_.forget_old(room_.now());
  room_.full.forget_old(room_.now());
}

// The survivors need not be equal: the writer still has everything after the last durable point, and sends it again
// from the lowest sequence number of the new set. A survivor that lacks durable writes is filled like a joiner.
Task<Result<Raises::Raised>> Raises::finish_for_writer(ChunkId chunk, uint64_t version, ChunkRecord record,
                                                       std::vector<Answer> answers, std::vector<ServerId> joiners,
                                                       bool survivors_leave) {
  std::vector<Answer> members;
  std::vector<ServerId> to_fill = std::move(joiners);
  for (Answer& answer : answers) {
    if (answer.found && answer.status.sequence >= record.sequence) {
      members.push_back(std::move(answer));
    } else if (!survivors_leave) {
      to_fill.push_back(answer.server);
    }
  }
  Raised raised{.version = version};
  if (members.empty()) {  // nothing was ever written: the first write creates the chunk, under the new version
    for (ServerId server : to_fill) {
      members.push_back({.server = server});
    }
    to_fill.clear();
  } else {
    raised.sequence = UINT64_MAX;
    auto rank = [&](const Answer& answer) {
      return std::pair(!doubted_.contains({chunk, answer.server}), answer.status.sequence);
    };
    const Answer* source = &*std::ranges::max_element(members, {}, rank);
    std::vector<Answer> filled;
    if (!to_fill.empty()) {
      filled = co_await order_copies(chunk, version, source->status.sequence, source->server, to_fill, false);
      // A survivor may have lost its disk meanwhile. FinishRaise would erase that mark.
      const Result<ChunkRecord> now = co_await room_.record(chunk);
      if (!now) co_return now.error();
      std::erase_if(members, [&now](const Answer& member) {
        const ReplicaRecord* replica = now->replica_on(member.server);
        return replica != nullptr && replica->state == ReplicaState::kMissing;
      });
    }
    if (survivors_leave) members.clear();
    std::ranges::move(filled, std::back_inserter(members));
    for (const Answer& answer : members) {
      raised.sequence = std::min(raised.sequence, answer.status.sequence);
      raised.length = std::max(raised.length, answer.status.length);
    }
  }
  if (members.size() < record.min_copies) {
    co_return Error(ErrorCode::kTooFewReplicas, std::to_string(members.size()) + " of " +
                                                    std::to_string(record.min_copies) + " replicas of chunk " +
                                                    to_string(chunk) + " can take writes");
  }
  FinishRaise finish{.chunk = chunk, .version = version, .sequence = raised.sequence};
  for (const Answer& answer : members) {
    finish.replicas.push_back(answer.spec());
    raised.replicas.push_back(answer.server);
  }
  if (is_left_to_drained(room_.servers, record, raised.replicas))
    co_return Error(ErrorCode::kTooFewReplicas, "only drained chunkservers can take chunk " + to_string(chunk));
  Result<ReplyBody> finished = co_await room_.core.propose(std::move(finish), has_fences());
  if (!finished) co_return finished.error();
  pace_.finished(chunk, raised.sequence, room_.now());
  room_.chunk_log.done(ChunkLog::Done::kRaised, 1, "master.raised", "chunk={} version={} replicas={} sequence={}",
                       chunk, version, raised.replicas.size(), raised.sequence);
  co_await mark_doubted(chunk, version, record, std::move(members));
  room_.work.notify_all();
  co_return raised;
}

// Equal sequence numbers mean equal bytes, unless a machine has stopped since (then it is unverified).
bool Raises::same_bytes(const Answer& a, const Answer& b) {
  return a.status.verified && b.status.verified && a.status.sequence == b.status.sequence &&
         a.status.length == b.status.length;
}

// What the writer intended is unknown. So the replica with the most data is the source, and the others are made equal
// to it. Only among equals do verified replicas come first: one whose disk has returned to an earlier state may be
// verified, too.
Task<Result<Raises::Raised>> Raises::finish_recovery(ChunkId chunk, uint64_t version, ChunkRecord record,
                                                     std::vector<Answer> answers, bool full) {
  std::erase_if(answers, [](const Answer& answer) { return !answer.found; });
  if (answers.empty())
    co_return Error(ErrorCode::kTooFewReplicas, "no replica of chunk " + to_string(chunk) + " has any data");
  auto rank = [](const Answer& answer) { return std::pair(answer.status.sequence, answer.status.verified); };
  // If space is short, copy as little as possible: the source is the state that most replicas have, and if several are
  // equally common, the one with the least data. Nothing durable is lost, because only outdated replicas lack it, and
  // the writer, which is alive, gave up the rest.
  auto alike = [&answers, &record](const Answer& answer) {
    auto count = std::ranges::count_if(answers, [&](const Answer& other) { return same_bytes(answer, other); });
    return std::tuple(answer.status.sequence >= record.sequence, answer.status.verified, count,
                      UINT64_MAX - answer.status.sequence);
  };
  const Answer source =
      full ? *std::ranges::max_element(answers, {}, alike) : *std::ranges::max_element(answers, {}, rank);
  FinishRaise finish{.chunk = chunk, .version = version, .replicas = {source.spec()}};
  std::vector<ServerId> others;
  for (const Answer& answer : answers) {
    if (answer.server == source.server) continue;
    if (same_bytes(answer, source)) {
      finish.replicas.push_back(answer.spec());
    } else {
      others.push_back(answer.server);
    }
  }
  std::vector<Answer> copied =
      co_await order_copies(chunk, version, source.status.sequence, source.server, others, true);
  for (const Answer& answer : copied)
    finish.replicas.push_back(answer.spec());
  const size_t wanted = record.redundancy().copies_to_keep();
  if (finish.replicas.size() < std::min(wanted, answers.size())) {
    co_return Error(ErrorCode::kTooFewReplicas, "chunk " + to_string(chunk) + ": its copies could not be synchronized");
  }
  Raised raised{.version = version, .sequence = source.status.sequence, .length = source.status.length};
  // Every replica must be on disk and sealed before the record says so.
  for (const ReplicaSpec& replica : finish.replicas) {
    SealChunkRequest seal{.chunk = chunk, .version = version, .sequence = source.status.sequence};
    auto sealed = co_await room_.order(replica.server, std::move(seal));
    if (!sealed) co_return sealed.error();
    raised.replicas.push_back(replica.server);
  }
  finish.seal = FinishRaise::Seal{.length = source.status.length, .allocated_bytes = source.status.allocated_bytes};
  finish.sequence = source.status.sequence;
  Result<ReplyBody> finished = co_await room_.core.propose(std::move(finish), has_fences());
  if (!finished) co_return finished.error();
  room_.chunk_log.done(ChunkLog::Done::kRecovered, 1, "master.recovered", "chunk={} version={} source={} replicas={}",
                       chunk, version, source.server, raised.replicas.size());
  room_.work.notify_all();
  co_return raised;
}

Task<bool> Raises::is_in_snapshot(ChunkEntry entry) {
  if (entry.chunk.refs == 0 || entry.chunk.shared) co_return entry.chunk.shared;
  auto ask = [entry = std::move(entry)](Machine& machine) {
    return machine.read(ReadMode::kMayBlock, [&entry](const RecordReader& records) -> Result<bool> {
      return is_read_only(records, entry.id, entry.chunk);
    });
  };
  const Result<bool> is_shown = co_await room_.look(ask);
  co_return is_shown.value_or(false);
}

Task<Result<void>> Raises::check_not_locked(ChunkId chunk) {
  if (!has_fences()) co_return Result<void>();
  auto ask = [chunk](Machine& machine, ReadMode mode) {
    return machine.read(mode, [chunk](const RecordReader& records) -> Result<void> {
      const std::optional<ChunkRecord> record = records.chunk(chunk);
      if (!record || !may_be_in_snapshot(records, chunk, *record)) return {};
      return Error(ErrorCode::kStale, "a snapshot shares chunk " + to_string(chunk) + ", or its file was removed");
    });
  };
  Result<void> writable = co_await room_.core.read(ask);
  co_return writable;
}

Task<Result<void>> Raises::recover(ChunkId chunk, bool left_only) {
  const ChunkLock lock = co_await room_.lock(chunk);
  Result<void> recovered = co_await recover_locked(chunk, left_only);
  co_return recovered;
}

Task<Result<void>> Raises::recover_locked(ChunkId chunk, bool left_only) {
  for (int attempt = 0;; ++attempt) {
    Result<ChunkRecord> found = co_await room_.record(chunk);
    if (!found) co_return found.failed_with(ErrorCode::kNotFound) ? Result<void>() : Result<void>(found.error());
    if (found->state == ChunkState::kSealed && (left_only || !found->pending)) co_return Result<void>();
    // The chunk was recovered meanwhile, and another session has opened it.
    if (left_only && room_.core.machine().session(found->session)) co_return Result<void>();
    Result<Raised> raised = co_await raise(chunk, SessionId{});
    if (raised) co_return Result<void>();
    // The chunk may have been sealed or removed since its record was read, because neither takes the lock.
    const bool has_changed = raised.failed_with(ErrorCode::kConflict) || raised.failed_with(ErrorCode::kNotFound);
    if (!has_changed || attempt == kConflictsMax) co_return raised.error();
  }
}

// A chunk that belongs to no file is never read, and is removed with its session. But a commit may be under way that
// adds it to a file. A version that the writer does not learn makes that commit fail, unless it comes first.
Task<Result<void>> Raises::recover_given_up(ChunkId chunk, uint64_t synced) {
  Result<ChunkRecord> found = co_await room_.record(chunk);
  if (found && found->refs == 0) {
    Result<Raised> bumped = co_await raise(chunk, found->session);
    if (!bumped && !bumped.failed_with(ErrorCode::kTooFewReplicas)) co_return bumped.error();
    found = co_await room_.record(chunk);
  }
  if (!found) co_return found.error();
  if (found->refs == 0) co_return Result<void>();
  Result<Raised> raised = co_await raise(chunk, SessionId{}, {}, true, {}, synced);
  if (raised) co_return Result<void>();
  room_.chunk_log.failed("master.settling_failed", raised.error(), "chunk={}", chunk);
  // There is not even enough space to make the replicas equal. The writer gets kNoSpace, and repair completes the
  // pending version bump when there is space.
  if (raised.failed_with(ErrorCode::kTooFewReplicas)) co_return Result<void>();
  co_return raised.error();
}

Task<Result<OpenChunkReply>> Raises::open_reply(ChunkId chunk, SessionId session, Raised raised) {
  Result<ChunkRecord> found = co_await room_.record(chunk);
  if (!found) co_return found.error();
  OpenChunkReply reply{.grant = {.chunk = chunk, .version = raised.version, .min_copies = found->min_copies},
                       .length = raised.length,
                       .sequence = raised.sequence};
  for (ServerId server : raised.replicas)
    reply.grant.replicas.push_back(room_.address_of(server));
  room_.nearness.order_chain(session, reply.grant.replicas);
  reply.grant.capability =
      room_.sign(chunk, raised.version, session, CapabilityRights::kRead | CapabilityRights::kWrite);
  const Result<void> writable = co_await check_not_locked(chunk);
  if (!writable) co_return writable.error();
  co_return reply;
}

}  // namespace cairn
