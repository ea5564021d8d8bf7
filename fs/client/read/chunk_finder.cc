#include "fs/client/read/chunk_finder.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {
constexpr int kRoundsMax = 4;  // each over all replicas, with a new layout
constexpr Duration kRoundPause = std::chrono::milliseconds(100);
constexpr int kRoundPauseDoublings = 3;
// During a version bump, for example when a replica joins, the replicas have a newer version than the master reports.
// Wait this long for it to end.
constexpr Duration kRaiseWait = std::chrono::seconds(20);

// The replica has another version than the layout.
bool says_moved(ErrorCode code) {
  return code == ErrorCode::kOldVersion || code == ErrorCode::kNewVersion || code == ErrorCode::kNotFound;
}
}  // namespace

Task<Result<std::vector<ChunkLocation>>> ChunkFinder::ask_layout(uint64_t index) {
  const LeaseKeeper& leases = shared_.leases;
  GetLayoutRequest request{.inode = inode_.id(), .first_index = LayoutCache::window_of(index), .count = kLayoutChunks};
  bool held = leases.usable(inode_);
  uint64_t recall = leases.last_recall(inode_);
  uint64_t forgotten = forgotten_;
  auto reply = co_await shared_.master.ask(request);
  if (!reply) co_return reply.error();
  // Cache the answer only if the lease was held the whole time. One that came with this answer does not cover the
  // attributes that are cached here.
  bool still = leases.usable(inode_) && leases.last_recall(inode_) == recall;
  bool keep = held && still && reply->lease.duration_ms > 0 && forgotten == forgotten_;
  if (keep) layout_.put(request.first_index, reply->chunks);
  co_return std::move(reply->chunks);
}

Task<void> ChunkFinder::prefetch() {
  if (!layout_.find(0)) (void)co_await ask_layout(0);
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

Task<Result<ChunkFinder::Place>> ChunkFinder::find(uint64_t index) {
  Place place;
  FileWriter* writer = inode_.writer();
  std::shared_ptr<ChunkWriter> open = writer ? writer->chunk(index) : nullptr;
  // If the writer is broken, its chunk was lost or taken over by another session: ask the masters.
  if (open && !open->broken()) {
    // Own writes are read only after all replicas have accepted them. The read includes their sequence, because a
    // replica that has restarted since may have lost what was not on disk.
    place.sequence = open->last_sequence();
    Result<void> accepted = co_await open->wait_accepted(shared_.master.request_deadline());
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
  std::vector<ChunkLocation> asked;
  if (!layout) {
    Result<std::vector<ChunkLocation>> answer = co_await ask_layout(index);
    if (!answer) co_return answer.error();
    forget_let_go();  // again, for those closed meanwhile
    asked = std::move(*answer);
    layout = &asked;
  }
  auto found = std::ranges::find(*layout, index, &ChunkLocation::index);
  if (found != layout->end()) {
    place.chunk = found->chunk;
    place.version = found->version;
    place.limit = found->limit;
    place.replicas = found->replicas;
    place.capability = found->capability;
  }
  co_return place;
}

Task<Result<void>> ChunkFinder::ask_replicas(uint64_t index, uint32_t offset, Ask ask) {
  Clock& clock = shared_.world.clock();
  Error last(ErrorCode::kIo);
  TimePoint give_up = clock.now() + kRaiseWait;
  bool moved = false;
  for (int round = 0; round < kRoundsMax || (moved && clock.now() < give_up); ++round) {
    Result<Place> place = co_await find(index);
    if (!place) co_return place.error();
    if (!place->chunk || offset >= place->limit) co_return Result<void>();
    std::vector<ReplicaAddress> order = order_of(*place);
    std::optional<Error> elsewhere;
    for (const ReplicaAddress& replica : order) {
      // If another server was asked in this round, do not wait for a silent one.
      if (round == 0 && &replica != &order.front() && shared_.servers.silent(replica.address)) continue;
      Result<void> answered = co_await ask(replica, *place);
      if (answered) co_return answered;
      last = answered.error();
      if (says_moved(last.code)) elsewhere = last;
      // Another replica may have missed the version bump, and would return outdated data. So ask the master first.
      if (last.code == ErrorCode::kOldVersion && round == 0) break;
    }
    // A server that does not answer, and is therefore asked last, must not hide what the others have reported.
    if (elsewhere) last = *elsewhere;
    forget();
    FileWriter* writer = inode_.writer();
    if (writer && last.code == ErrorCode::kOldVersion && writer->superseded(index)) continue;
    std::shared_ptr<ChunkWriter> open = writer ? writer->chunk(index) : nullptr;
    if (last.code == ErrorCode::kOldVersion && open)
      co_await open->refused_as_old(place->version, shared_.master.request_deadline());
    moved = says_moved(last.code);
    if (last.code == ErrorCode::kMissingWrites && open) {  // sync() sends them again
      Result<void> synced = co_await open->sync(give_up);
      moved = synced.has_value();
    }
    if (moved && round == 0) continue;  // only the layout was outdated: retry immediately
    TimePoint until = clock.now() + kRoundPause * (1 << std::min(round, kRoundPauseDoublings));
    Promise<void> pause(shared_.world.executor());
    Clock::TimerId timer = clock.call_at(until, [&pause] { pause.set({}); });
    Result<void> slept = co_await pause.future();
    clock.cancel(timer);
    if (!slept) break;
  }
  log_warning("client.read_failed", "inode={} chunk_index={} error={}", inode_.id(), index, quoted(last.message()));
  co_return Error(ErrorCode::kIo,
                  "chunk " + std::to_string(index) + " of inode " + to_string(inode_.id()) + ": " + last.message());
}

// Each mount reads a chunk from one replica, and another mount from the next one, so that the servers' page caches do
// not all hold the same data. Servers that failed recently come last.
std::vector<ReplicaAddress> ChunkFinder::order_of(const Place& place) const {
  std::vector<ReplicaAddress> order, avoided;
  size_t count = place.replicas.size();
  for (size_t i = 0; i < count; ++i) {
    const ReplicaAddress& replica = place.replicas[(place.chunk.value + shared_.master.session().value + i) % count];
    (shared_.servers.avoid(replica.address) ? avoided : order).push_back(replica);
  }
  order.insert(order.end(), avoided.begin(), avoided.end());
  return order;
}

// A file may consist almost entirely of holes. But most have a chunk at each index, and an answer costs the master
// something for every chunk in it. So the requested range grows only while nothing is found.
Task<Result<uint64_t>> ChunkFinder::next_chunk(uint64_t index, uint64_t last, TimePoint deadline) {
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
