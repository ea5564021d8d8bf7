#include "fs/client/read/chunk_finder.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/backoff.h"
#include "fs/client/cache/disk_cache.h"
#include "fs/client/data/part_reads.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {
constexpr int kRoundsMax = 4;  // after the first; each over all replicas, with a new layout
// Without a sequence number, a layout omits servers that are being compared, until the others count as down (3 s).
constexpr int kRoundsWithoutSequence = 8;
constexpr Backoff kRoundPauses(100ms, 800ms);
// During a version bump, for example when a replica joins, the replicas have a newer version than the master reports.
// Wait this long for it to end. The masters may wait 30 s for the copy.
constexpr Duration kRaiseWait = std::chrono::seconds(45);
constexpr Duration kMoveWait = std::chrono::seconds(20);            // for a chunk that its servers lack, or a shortage
constexpr Duration kNoticeRepairsEvery = std::chrono::seconds(30);  // limits layout requests while a copy is away

// Whether the replica is unreachable or busy, or in a version bump.
bool is_replica_away(ErrorCode code) {
  return code == ErrorCode::kUnavailable || code == ErrorCode::kTimeout || code == ErrorCode::kOverload ||
         code == ErrorCode::kOldVersion;
}

void log_read_failure(InodeId inode, uint64_t index, const Error& error) {
  log_warning("client.read_failed", "inode={} chunk_index={} error={}", inode, index, quoted(error.message()));
}

ChunkPlace place_of(const ChunkLocation& location) {
  return {.chunk = location.chunk,
          .version = location.version,
          .limit = location.limit,
          .sequence = location.sequence,
          .replicas = location.parts ? servers_of_parts(*location.parts) : location.replicas,
          .capability = location.capability,
          .lineage = location.unique_lineage ? location.lineage : 0,
          .parts = location.parts};
}
}  // namespace

Task<Result<std::vector<ChunkLocation>>> ChunkFinder::ask_layout(uint64_t index, RequestId call) {
  const LeaseKeeper& leases = shared_.leases;
  GetLayoutRequest request{.inode = inode_.id(), .first_index = LayoutCache::window_of(index), .count = kLayoutChunks};
  request.for_cache = shared_.cache.enabled();
  bool held = leases.usable(inode_);
  uint64_t recall = leases.last_recall(inode_);
  uint64_t forgotten = forgotten_;
  auto reply = co_await shared_.master.ask_until(request, shared_.master.request_deadline(call));
  if (!reply) co_return reply.error();
  // Cache the answer only if the lease was held the whole time. One that came with this answer does not cover the
  // attributes that are cached here.
  bool still = leases.usable(inode_) && leases.last_recall(inode_) == recall;
  bool keep = held && still && reply->lease.duration_ms > 0 && forgotten == forgotten_;
  if (keep) layout_.put(request.first_index, reply->chunks);
  co_return std::move(reply->chunks);
}

Task<void> ChunkFinder::prefetch() {
  if (!layout_.find(0) && !inode_.only_chunk(shared_.world.clock().now())) (void)co_await ask_layout(0);
}

void ChunkFinder::forget() {
  layout_.clear();
  inode_.forget_only_chunk();
  ++forgotten_;  // requests in flight are not cached either
}

void ChunkFinder::forget_let_go() {
  FileWriter* writer = inode_.writer();
  if (!writer) return;
  std::optional<std::vector<uint64_t>> let_go = writer->let_go();
  if (!let_go) return forget();
  if (!let_go->empty()) ++forgotten_;  // answers to other reads that are in flight may lack them
  for (uint64_t index : *let_go)
    layout_.forget(index);
}

Task<Result<ChunkPlace>> ChunkFinder::find(uint64_t index, RequestId call, OwnWrites own) {
  ChunkPlace place;
  FileWriter* writer = inode_.writer();
  std::shared_ptr<ChunkWriter> open = writer ? writer->chunk(index) : nullptr;
  // If the writer is broken, its chunk was lost or taken over by another session: ask the masters.
  if (open && !open->broken()) {
    // Own writes are read only after all replicas have accepted them. The read includes their sequence, because a
    // replica that has restarted since may have lost what was not on disk.
    place.sequence = own == OwnWrites::kAll ? open->last_sequence() : open->synced_sequence();
    place.own = true;
    if (own == OwnWrites::kDurable && place.sequence == 0) co_return ChunkPlace();  // no replica needs to have it yet
    Result<void> accepted;
    if (own == OwnWrites::kAll) accepted = co_await open->wait_accepted(shared_.master.request_deadline(call));
    if (accepted.failed_with(ErrorCode::kCancelled) && inode_.writer() && inode_.writer()->chunk(index) != open) {
      Result<ChunkPlace> again = co_await find(index, call, own);  // a truncation has dropped the chunk meanwhile
      co_return again;
    }
    if (!accepted) co_return accepted.error();
    co_await open->renew_capability();
    place.chunk = open->grant().chunk;
    place.version = open->grant().version;
    place.replicas = open->grant().replicas;
    place.capability = open->grant().capability;
    co_return place;
  }
  forget_let_go();
  bool leased = shared_.leases.shared(inode_) || shared_.leases.reads_as_before(inode_);
  const std::vector<ChunkLocation>* layout = leased ? layout_.find(index) : nullptr;
  const bool may_be_known = !layout && index == 0 && shared_.leases.usable(inode_);
  const ChunkLocation* only = may_be_known ? inode_.only_chunk(shared_.world.clock().now()) : nullptr;
  // The masters begin to make lineages unique at the first request for a layout that needs it.
  if (only && (only->unique_lineage || !shared_.cache.enabled())) co_return use(*only);
  std::vector<ChunkLocation> asked;
  if (!layout) {
    Result<std::vector<ChunkLocation>> answer = co_await ask_layout(index, call);
    if (!answer) co_return answer.error();
    forget_let_go();  // again, for those closed meanwhile
    asked = std::move(*answer);
    layout = &asked;
  }
  auto found = std::ranges::find(*layout, index, &ChunkLocation::index);
  co_return found == layout->end() ? ChunkPlace() : use(*found);
}

ChunkPlace ChunkFinder::use(const ChunkLocation& location) {
  ChunkPlace place = place_of(location);
  const bool may_improve =
      location.nearer_copy_is_away || (place.parts && shared_.replicas.avoided_parts(*place.parts) != 0);
  if (const TimePoint now = shared_.world.clock().now(); may_improve && now >= notice_repairs_at_) {
    notice_repairs_at_ = now + kNoticeRepairsEvery;
    forget();
  }
  return place;
}

bool ChunkFinder::waits_for_servers() const {
  return has_missed_servers_ && shared_.master.patience().waits_for_servers();
}

// A hard mount fails only after a whole series of rounds in which all servers have answered.
Task<Result<void>> ChunkFinder::ask_replicas(uint64_t index, uint32_t offset, Ask ask, RequestId request,
                                             OwnWrites own) {
  Patience& patience = shared_.master.patience();
  for (;;) {
    std::optional<Error> outage;
    const Result<void> done = co_await ask_in_rounds(index, offset, ask, request, own, &outage);
    if (done || !outage) co_return done;
    bool gives_up = !patience.is_hard() || patience.is_abandoned(request);
    if (!gives_up) gives_up = co_await shared_.master.has_lost(inode_.id(), index, {});
    if (!gives_up) continue;
    if (!patience.is_abandoned(request)) log_read_failure(inode_.id(), index, done.error());
    co_return done;
  }
}

Task<Result<void>> ChunkFinder::ask_in_rounds(uint64_t index, uint32_t offset, const Ask& ask, RequestId request,
                                              OwnWrites own, std::optional<Error>* outage) {
  Clock& clock = shared_.world.clock();
  Patience& patience = shared_.master.patience();
  Error last(ErrorCode::kIo);
  TimePoint began = clock.now();
  TimePoint give_up = began + kMoveWait;
  bool passes = false;  // the last error is likely to end soon
  int rounds = kRoundsMax;
  ReportBadReplicaRequest too_new;  // the last replica with a higher version than the masters have named
  for (int round = 0; round <= rounds || (passes && clock.now() < give_up); ++round) {
    const TimePoint asked = clock.now();
    Result<ChunkPlace> place = co_await find(index, request, own);
    if (!place) outage->reset();
    if (!place) co_return place.error();
    if (patience.is_hard()) {  // a wait for the masters does not count
      began += clock.now() - asked;
      give_up += clock.now() - asked;
    }
    if (!place->chunk || offset >= place->limit) co_return Result<void>();
    place->renewed = round > 0;
    if (place->sequence == 0 && !place->parts) rounds = kRoundsWithoutSequence;
    const uint64_t choice = shared_.master.session().value + offset / kStripeBytes;
    ReplicaRound replicas = shared_.replicas.begin_round(*place, choice, round == 0);
    while (const ReplicaAddress* replica = replicas.next()) {
      Result<void> answered = co_await ask(*replica, *place);
      if (answered) co_return answered;
      if (answered.failed_with(ErrorCode::kOldVersion))
        too_new = {.chunk = place->chunk, .version = place->version, .server = replica->server};
      replicas.failed(answered.error());
      if (patience.is_hard() && is_replica_away(answered.code())) {
        *outage = answered.error();
        has_missed_servers_ = true;
        patience.note_outage("chunkservers", answered.error());
      }
      // The next layout no longer names an outdated replica.
      if (answered.failed_with(ErrorCode::kMissingWrites) && !place->own) forget();
    }
    if (replicas.error()) last = *replicas.error();
    forget();
    FileWriter* writer = inode_.writer();
    // The masters may have sealed the writer's chunk, and then coded it.
    const bool outdated = last.code == ErrorCode::kOldVersion || last.code == ErrorCode::kNotFound;
    if (writer && outdated && writer->superseded(index)) continue;
    std::shared_ptr<ChunkWriter> open = writer ? writer->chunk(index) : nullptr;
    if (last.code == ErrorCode::kOldVersion && open)
      co_await open->refused_as_old(place->version, shared_.master.request_deadline(request));
    passes = chunk_has_moved(last.code) || last.code == ErrorCode::kOverload;
    if (last.code == ErrorCode::kOldVersion) give_up = began + kRaiseWait;
    if (last.code == ErrorCode::kMissingWrites && open) {  // sync() sends them again
      Result<void> synced =
          co_await open->sync(patience.is_hard() ? shared_.master.request_deadline(request) : give_up);
      passes = synced.has_value();
    }
    if (passes && round == 0) continue;  // usually the layout was outdated: retry immediately
    if ((!passes && round >= rounds) || (*outage && patience.is_abandoned(request))) break;
    TimePoint until = clock.now() + kRoundPauses.after(static_cast<uint32_t>(round));
    Promise<void> pause(shared_.world.executor());
    Clock::TimerId timer = clock.call_at(until, [&pause] { pause.set({}); });
    Result<void> slept = co_await pause.future();
    clock.cancel(timer);
    if (!slept) break;
  }
  if (last.code == ErrorCode::kOldVersion && too_new.server)
    co_await shared_.replicas.report_bad(too_new.chunk, too_new.version, too_new.server, last.code);
  if (!*outage) log_read_failure(inode_.id(), index, last);
  co_return Error(ErrorCode::kIo,
                  "chunk " + std::to_string(index) + " of inode " + to_string(inode_.id()) + ": " + last.message());
}

// A file may consist almost entirely of holes. But most have a chunk at each index, and an answer costs the master
// something for every chunk in it. So the requested range grows only while nothing is found.
Task<Result<uint64_t>> ChunkFinder::next_chunk(uint64_t index, uint64_t last, Deadline deadline) {
  const FileWriter* writer = inode_.writer();
  // A chunk that is open here may be unknown to the masters.
  uint64_t ours = std::min(last + 1, writer ? writer->next_chunk(index).value_or(UINT64_MAX) : UINT64_MAX);
  if (ours == index) co_return ours;
  for (uint64_t count = 1; index <= last; count *= 64) {
    GetLayoutRequest request{.inode = inode_.id(), .first_index = index};
    request.count = static_cast<uint32_t>(std::min<uint64_t>({count, last - index + 1, UINT32_MAX}));
    auto reply = co_await shared_.master.ask_until(request, deadline);
    if (!reply) co_return reply.error();
    if (!reply->chunks.empty()) co_return std::min(ours, reply->chunks.front().index);
    index += request.count;
  }
  co_return ours;
}

}  // namespace cairn
