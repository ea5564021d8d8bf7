#include "master/chunks/repair/marked_copies.h"

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/part_id.h"
#include "common/rpc/retry.h"
#include "common/runtime/backoff.h"
#include "master/namespace/chunk_table.h"

namespace cairn {

namespace {
constexpr Duration kMarkedSearchPause = std::chrono::seconds(2);
constexpr int kPauseAfterMarkedList = 20;  // times the duration of reading it
constexpr Duration kMarkedPauseMax = std::chrono::minutes(10);
constexpr Backoff kMarkedPauses(5s, kMarkedPauseMax);  // for one copy
constexpr size_t kMarkedTriesMax = 100'000;            // about 8 MB
constexpr uint32_t kMarkedReadBytes = kMiB;
}  // namespace

Task<void> MarkedCopies::run() {
  for (Duration listing{};;) {
    (void)co_await tasks_.sleep_for(std::max(kMarkedSearchPause, listing * kPauseAfterMarkedList));
    std::erase_if(tries_, [this](const auto& one) { return room_.now() > one.second.next + kMarkedPauseMax; });
    const CounterRecord counters = room_.core.machine().counters();
    if (counters.lost + counters.one_copy + counters.under_goal == 0 || room_.restoring()) continue;
    listing = co_await search();
  }
}

Task<Duration> MarkedCopies::search() {
  Duration listing{};
  for (ChunkId after;;) {
    const TimePoint began = room_.now();
    const Result<std::vector<ChunkEntry>> page =
        co_await room_.look([after](Machine& machine) { return machine.chunks_to_repair(after, kListedAtOnce); });
    listing += room_.now() - began;
    if (!page) co_return listing;
    for (const ChunkEntry& entry : *page) {
      uint8_t number = 0;
      for (const ReplicaRecord& piece : entry.chunk.pieces()) {
        const ChunkId id = entry.chunk.is_coded() ? part_id(entry.id, number++) : entry.id;
        if (piece.state != ReplicaState::kBad || !room_.servers.alive(piece.server)) continue;
        const Copy copy{id, piece.server, room_.servers.find(piece.server)->incarnation};
        if (!lacks_copies(entry.chunk) || !take_turn(copy)) continue;
        const Result<void> done = co_await try_copy(copy);
        if (!done) room_.chunk_log.failed("master.copy_stays_bad", done.error(), "chunk={} server={}", id, copy.server);
      }
    }
    if (page->size() < kListedAtOnce) co_return listing;
    after = page->back().id;
  }
}

bool MarkedCopies::lacks_copies(const ChunkRecord& chunk) const {
  const Redundancy left = chunk.redundancy([this](ServerId server) { return room_.servers.alive(server); });
  return !left.is_readable() || left.is_under_minimum();
}

// The pauses also grow after a success, so that a copy on an unreliable disk does not keep returning.
bool MarkedCopies::take_turn(const Copy& copy) {
  if (tries_.size() >= kMarkedTriesMax) tries_.clear();
  Tries& tries = tries_[copy];
  if (room_.now() < tries.next) return false;
  tries.next = room_.now() + kMarkedPauses.after(tries.count++);
  return true;
}

Task<Result<void>> MarkedCopies::try_copy(Copy copy) {
  const Result<ChunkRecord> chunk = co_await room_.record(whole_of(copy.id));
  if (!chunk || chunk->is_coded() != is_part(copy.id) || !lacks_copies(*chunk)) co_return Result<void>();
  const ReplicaRecord* piece =
      is_part(copy.id) ? &chunk->pieces().at(part_number(copy.id)) : chunk->replica_on(copy.server);
  if (piece == nullptr || piece->server != copy.server || piece->state != ReplicaState::kBad) co_return Result<void>();

  const Result<uint64_t> sequence = co_await last_write(copy, *chunk);
  if (!sequence) co_return sequence.error();
  const Result<ReplicaStatus> status = co_await status_on(copy.server, copy.id);
  if (!status) co_return status.error();
  const uint64_t newest = chunk->pending && !chunk->is_coded() ? chunk->pending->version : chunk->version;
  if (status->version < chunk->version || status->version > newest)
    co_return Error(ErrorCode::kConflict, "it has another version");
  if (status->sequence < *sequence) co_return Error(ErrorCode::kMissingWrites, "it is outdated");
  Result<void> done = co_await read_all(copy.server, *status);
  if (done) done = co_await unmark(copy, *chunk, status->verified);
  co_return done;
}

Task<Result<ReplicaStatus>> MarkedCopies::status_on(ServerId server, ChunkId id) {
  const Result<StatChunksReply> there = co_await room_.order(server, StatChunksRequest{.chunks = {id}});
  if (!there) co_return there.error();
  if (there->chunks.empty() || !there->chunks.front().complete)
    co_return Error(ErrorCode::kNotFound, "the chunkserver has no complete copy");
  co_return there->chunks.front();
}

// The record lacks the latest writes of an open chunk, and all writes of a chunk from 0.4.0. Other copies know them.
Task<Result<uint64_t>> MarkedCopies::last_write(Copy copy, ChunkRecord chunk) {
  uint64_t sequence = stored_sequence(chunk);
  if (chunk.is_coded() || (chunk.state == ChunkState::kSealed && sequence != 0)) co_return sequence;
  for (const ReplicaRecord& other : chunk.replicas) {
    if (other.server == copy.server || !room_.servers.alive(other.server)) continue;
    const Result<ReplicaStatus> status = co_await status_on(other.server, copy.id);
    if (!status && worth_retrying(status.code())) co_return status.error();
    if (status && status->version >= chunk.version) sequence = std::max(sequence, status->synced_sequence);
  }
  co_return sequence;
}

// The server verifies its disk. Readers get the data from its caches instead, so that is compared here.
Task<Result<void>> MarkedCopies::read_all(ServerId server, ReplicaStatus status) {
  const CapabilityRights rights = CapabilityRights::kCopy | CapabilityRights::kRead;
  for (uint32_t offset = 0; offset < status.length; offset += kMarkedReadBytes) {
    if (!room_.servers.alive(server)) co_return ErrorCode::kUnavailable;
    ChunkReadRequest request{.capability = room_.sign(status.chunk, status.version, SessionId{}, rights),
                             .chunk = status.chunk,
                             .version = status.version,
                             .offset = offset,
                             .length = kMarkedReadBytes,
                             .sequence = status.sequence,
                             .verify = true};
    RpcClient& client = *room_.servers.find(server)->client;
    auto answer = co_await typed_call(client, std::move(request), {.deadline = room_.order_deadline()});
    if (!answer) co_return answer.error();
    if (block_checksums(flatten(answer->payload).span()) != answer->reply.checksums)
      co_return Error(ErrorCode::kCorrupt, "wrong checksum");
  }
  co_return Result<void>();
}

Task<Result<void>> MarkedCopies::unmark(Copy copy, ChunkRecord chunk, bool verified) {
  const ChunkId whole = whole_of(copy.id);
  const ChunkLock lock = co_await room_.lock(whole);
  const Result<ChunkRecord> now = co_await room_.record(whole);
  const LiveServer* live = room_.servers.find(copy.server);
  if (!now || *now != chunk || live == nullptr || live->incarnation != copy.incarnation) co_return Result<void>();
  Result<ReplyBody> done = ReplyBody{EmptyReply{}};
  if (is_part(copy.id)) {
    done = co_await room_.core.propose(SetPart{whole, chunk.version, part_number(copy.id), copy.server}, true);
  } else {
    // Only MoveReplicas works during a version bump. It takes back missing copies, but a bad one only as the last copy.
    MarkReplicas missing{.server = copy.server, .state = ReplicaState::kMissing, .chunks = {{whole, chunk.version}}};
    if (chunk.redundancy().is_readable()) done = co_await room_.core.propose(std::move(missing), true);
    MoveReplicas back{.from = copy.server, .to = copy.server, .incarnation = copy.incarnation};
    back.chunks.push_back({whole, chunk.version, static_cast<uint8_t>(verified)});
    if (done) done = co_await room_.core.propose(std::move(back), true);
  }
  if (!done) co_return done.error();
  room_.chunk_log.seen("master.copy_is_intact", "chunk={} server={}", copy.id, copy.server);
  room_.retry.succeeded(whole);
  room_.look_again(whole);
  room_.work.notify_all();
  co_return Result<void>();
}

}  // namespace cairn
