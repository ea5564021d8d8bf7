#include "master/chunks/compare/page_comparer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "common/base/part_id.h"
#include "master/chunks/compare/replica_verdict.h"
#include "master/chunks/compare/sequences.h"
#include "master/chunks/servers/held_page.h"
#include "master/namespace/lost_since_dump.h"
#include "master/namespace/trees/history.h"

namespace cairn {

namespace {
// Twice a server's page. The range of a page is shortened if the server lacks more.
constexpr uint32_t kRecordsMax = 8192;

// Those of the page's `chunks` that the former server lacks, or has in an older state. In the same order.
Task<Result<std::vector<ChunkId>>> behind_on(ChunkRoom* room, ServerId former, std::vector<ChunkId> chunks,
                                             const HeldPage* page) {
  std::vector<ChunkId> behind;
  for (const std::vector<ChunkId>& batch : in_batches(chunks)) {
    const Result<StatChunksReply> there = co_await room->order(former, StatChunksRequest{.chunks = batch});
    if (!there) co_return there.error();
    for (const ChunkId chunk : batch) {
      const auto here = std::ranges::lower_bound(page->held, chunk, {}, &ReplicaStatus::chunk);
      const auto old = std::ranges::find(there->chunks, chunk, &ReplicaStatus::chunk);
      if (old == there->chunks.end() || old->version < here->version || old->sequence < here->synced_sequence)
        behind.push_back(chunk);
    }
  }
  co_return behind;
}

// The record after MoveReplicas.
ChunkRecord as_moved(ChunkRecord chunk, ServerId from, ServerId to) {
  *std::ranges::find(chunk.replicas, from, &ReplicaRecord::server) = {.server = to};
  return chunk;
}

AdoptReplicas::Item adopted_item(const ReplicaStatus& status) {
  return {.chunk = status.chunk,
          .version = status.version,
          .state = status.state,
          .complete = static_cast<uint8_t>(status.complete),
          .verified = static_cast<uint8_t>(status.verified),
          .length = status.length};
}

// An adoption leaves the record without a sequence number. Without that, the copy cannot return if it leaves again.
Task<void> add_adopted(ChunkRoom* room, ServerId server, const std::vector<AdoptReplicas::Item>* adopted,
                       std::vector<ChunkEntry>* unsure) {
  for (const AdoptReplicas::Item& item : *adopted) {
    Result<ChunkRecord> chunk = co_await room->record(item.chunk);
    if (chunk && chunk->state == ChunkState::kSealed && chunk->sequence == 0 && is_current_on(*chunk, server))
      unsure->push_back({item.chunk, std::move(*chunk)});
  }
}

bool is_late_replica(const Machine& machine, const ReplicaStatus& status, const ChunkRecord& chunk) {
  if (is_part(status.chunk) || !status.complete || has_any_copy(chunk)) return false;
  if (status.version == chunk.version && status.sequence < chunk.sequence) return false;
  return takes_late_replica(machine.cluster(), machine.counters().level, chunk, status.version);
}

// Whether AdoptReplicas refuses this replica only because it may differ from the other copies: see adopt_equal().
bool is_spare_replica(const ReplicaStatus& status, const ChunkRecord& chunk, ServerId server) {
  if (is_part(status.chunk) || status.version != chunk.version || is_current_on(chunk, server)) return false;
  return chunk.state == ChunkState::kSealed && (status.state != chunk.state || status.length != chunk.length);
}

// Whether the replica has writes from before a recovery of the metadata that the copies in use lack.
bool has_unused_writes(const Machine& machine, const ReplicaStatus& status, const ChunkRecord& chunk) {
  if (is_part(status.chunk) || !status.complete || chunk.shared) return false;
  // Sequence numbers begin again when a chunk is decoded.
  if (status.sequence == chunk.sequence && (chunk.length == 0 || status.length == chunk.length)) return false;
  return status.version > chunk.version && status.version < machine.cluster().version_floor;
}

// Writers change a chunk in place once its last snapshot is deleted. A recovery can bring that snapshot back.
bool has_changed_in_snapshot(const Machine& machine, const ReplicaStatus& status, const ChunkRecord& chunk) {
  if (is_part(status.chunk) || chunk.shared || chunk.state != ChunkState::kSealed) return false;
  if (status.version <= chunk.version || status.sequence == chunk.sequence) return false;
  const auto is_shown = [&](const RecordReader& records) -> Result<bool> {
    return is_read_only(records, status.chunk, chunk);
  };
  return status.version < machine.cluster().version_floor &&
         machine.read(ReadMode::kMayBlock, is_shown).value_or(false);
}
}  // namespace

// Differences between a page and the records.
struct PageComparer::Differences {
  // Blocks; runs concurrently with apply().
  Result<void> find(const Machine& machine);
  void judge(const ReplicaStatus& status, const ChunkRecord* chunk);
  void note_restored(const ReplicaStatus& status, RestoredVerdict verdict);
  void note_move(const ReplicaStatus& status, const ChunkRecord& chunk, ServerId former);
  void doubt(ChunkId id, const ChunkRecord& chunk);
  void adopt(const ReplicaStatus& status);
  // For a replica that the record does not name, or with a lower version. Both return false if judge() must decide.
  bool take_unexpected(const Machine& machine, const ReplicaStatus& status);
  bool adopt_first_part(const ChunkRecord& whole, const ReplicaStatus& status);

  HeldPage page;
  bool routine = false;
  std::optional<RestoreRecord> restore;
  uint64_t version_floor = 0;
  std::vector<ServerId> formerly;  // LiveServer::formerly

  std::vector<MarkReplicas::Item> doubtful;  // the page lacks this version, but may be older than the record
  std::vector<ChunkEntry> unsure;            // the replica has this version, but may lack writes
  std::vector<MarkReplicas::Item> too_new;   // no reader can use these replicas
  std::vector<AddGarbage::Item> garbage;
  std::vector<AddGarbage::Item> old_parts;  // of earlier conversions: garbage, whatever happens to their chunks now
  std::map<ServerId, std::vector<MoveReplicas::Item>> moved;  // by the server that the record names
  std::vector<MarkReplicas::Item> moved_bad;                  // the move removes the mark of a last copy
  ChunkId newer;                                              // is newer than its record: the masters are behind
  // After a recovery of the metadata these are used instead of garbage and of outdated replicas:
  std::vector<AdoptReplicas::Item> adopted;
  std::vector<AdoptParts::Item> adopted_parts;
  std::vector<ReplicaStatus> unknown;
  std::vector<InodeId> changed_in_snapshots;
  InodeId unused_writes;
  bool has_spare = false;
  uint64_t stale = 0;
};

void PageComparer::Differences::doubt(ChunkId id, const ChunkRecord& chunk) {
  if (!routine || chunk.state == ChunkState::kSealed) doubtful.push_back({.chunk = id, .version = chunk.version});
}

void PageComparer::Differences::adopt(const ReplicaStatus& status) {
  if (is_part(status.chunk)) {
    if (status.complete) adopted_parts.push_back({status.chunk, status.version, status.sequence});
  } else if (!restore.value().finished) {
    adopted.push_back(adopted_item(status));
  }
}

bool PageComparer::Differences::take_unexpected(const Machine& machine, const ReplicaStatus& status) {
  const Result<ChunkRecord> whole = machine.chunk_uncached(whole_of(status.chunk));
  if (!whole || whole->refs == 0) return false;
  if (restore && has_changed_in_snapshot(machine, status, *whole)) changed_in_snapshots.push_back(whole->owner);
  if (is_late_replica(machine, status, *whole)) {
    adopted.push_back(adopted_item(status));
    return true;
  }
  if (restore && restore->finished && has_unused_writes(machine, status, *whole)) unused_writes = whole->owner;
  if (restore) return (is_part(status.chunk) || whole->is_coded()) && adopt_first_part(*whole, status);
  // Writing and coding change a chunk without a new id, so only the version shows that the records are outdated.
  if (!is_newer_than_record(machine, status, *whole)) return false;
  newer = status.chunk;
  return true;
}

bool PageComparer::Differences::adopt_first_part(const ChunkRecord& whole, const ReplicaStatus& status) {
  if (whole.parts) return false;
  if (restore.value().finished) ++stale;
  adopt(status);
  return true;
}

void PageComparer::Differences::note_restored(const ReplicaStatus& status, RestoredVerdict verdict) {
  switch (verdict) {
    case RestoredVerdict::kAsRecorded:
      break;
    case RestoredVerdict::kUnknown:
      unknown.push_back(status);
      break;
    case RestoredVerdict::kUnnamed:
      ++stale;
      [[fallthrough]];
    case RestoredVerdict::kDiffers:
      adopt(status);
      break;
  }
}

void PageComparer::Differences::note_move(const ReplicaStatus& status, const ChunkRecord& chunk, ServerId former) {
  moved[former].push_back({status.chunk, chunk.version, static_cast<uint8_t>(status.verified)});
  if (chunk.replica_on(former)->state == ReplicaState::kBad) moved_bad.push_back({status.chunk, chunk.version});
  if (may_be_outdated(status, chunk, true)) unsure.push_back({status.chunk, as_moved(chunk, former, page.server)});
}

void PageComparer::Differences::judge(const ReplicaStatus& status, const ChunkRecord* chunk) {
  const ReplicaFacts facts{.status = status,
                           .chunk = chunk,
                           .restore = restore ? &*restore : nullptr,
                           .server = page.server,
                           .formerly = formerly,
                           .next_chunk = page.next_chunk,
                           .version_floor = version_floor,
                           .is_routine = routine};
  if (restore) note_restored(status, judge_restored_replica(facts));
  if (restore && !restore->finished && chunk && is_spare_replica(status, *chunk, page.server)) has_spare = true;
  switch (judge_replica(facts)) {
    case ReplicaVerdict::kKeep:
      break;
    case ReplicaVerdict::kMoved:
      note_move(status, *chunk, moved_from(facts));
      break;
    case ReplicaVerdict::kCheckVersion:
      doubt(status.chunk, *chunk);
      break;
    case ReplicaVerdict::kCheckWrites:
      unsure.push_back({status.chunk, *chunk});
      break;
    case ReplicaVerdict::kTooNew:
      too_new.push_back({.chunk = status.chunk, .version = chunk->version});
      break;
    case ReplicaVerdict::kGarbage:
      garbage.push_back({.chunk = status.chunk, .version = status.version});
      break;
    case ReplicaVerdict::kOldPart:
      old_parts.push_back({.chunk = status.chunk, .version = status.version});
      break;
  }
}

Result<void> PageComparer::Differences::find(const Machine& machine) {
  const Result<std::vector<ChunkEntry>> named = machine.stored_on(page.server, page.after, kRecordsMax, page.end);
  if (!named) return named.error();
  if (named->size() == kRecordsMax) {
    page.end = named->back().id;
    std::erase_if(page.held, [this](const ReplicaStatus& status) { return status.chunk > page.end; });
  }
  for (const ReplicaStatus& status : page.held) {
    const auto entry = std::ranges::lower_bound(*named, status.chunk, {}, &ChunkEntry::id);
    const bool is_named = entry != named->end() && entry->id == status.chunk;
    if ((!is_named || status.version > entry->chunk.version) && take_unexpected(machine, status)) continue;
    if (is_named) {
      judge(status, &entry->chunk);
      continue;
    }
    const Result<ChunkRecord> chunk = machine.stored(status.chunk);
    if (!chunk && !chunk.failed_with(ErrorCode::kNotFound)) return chunk.error();
    judge(status, chunk ? &*chunk : nullptr);
  }
  for (const ChunkEntry& entry : *named) {
    const bool held = std::ranges::binary_search(page.held, entry.id, {}, &ReplicaStatus::chunk);
    if (!held && whole_of(entry.id) < page.next_chunk && must_hold(page.server, entry.chunk))
      doubt(entry.id, entry.chunk);
  }
  return {};
}

// Not an order: a failure must not make the server count as down, because the connection may only be pausing after the
// server's restart.
Task<Result<ListChunksReply>> PageComparer::list(ServerId server, ChunkId after, uint32_t count_max) {
  LiveServer* live = room_.servers.find(server);
  if (!live) co_return ErrorCode::kCancelled;
  const ListChunksRequest request{.after = after, .header = room_.header(server), .count_max = count_max};
  auto answer = co_await typed_call(*live->client, request, {.deadline = room_.order_deadline()});
  if (!answer) co_return answer.error();
  const std::vector<ReplicaStatus>& chunks = answer->reply.chunks;
  // Another chunkserver may have got the address.
  if (answer->reply.server != server) co_return Error(ErrorCode::kConflict, "another chunkserver has answered");
  if (!std::ranges::is_sorted(chunks, {}, &ReplicaStatus::chunk) || (!chunks.empty() && chunks.front().chunk <= after))
    co_return Error(ErrorCode::kBadMessage, "the list of chunks is not in ascending order");
  const Result<void> accepted = refused_.check_chunks(server, chunks);
  if (!accepted) co_return accepted.error();
  co_return std::move(answer->reply);
}

// One entry is enough: all further ones are newer, or are parts.
Task<Result<void>> PageComparer::check_newest(ServerId server) {
  const ChunkId last{room_.core.machine().counters().next_chunk - 1};
  Result<ListChunksReply> newest = co_await list(server, last, 1);
  if (newest && !newest->chunks.empty() && last <= kLastCodableChunk)
    newest = co_await list(server, part_id(last, kPartNumberMax), 1);
  co_return newest ? Result<void>() : newest.error();
}

Task<Result<std::vector<MarkReplicas::Item>>> PageComparer::lacking(ServerId server,
                                                                    std::vector<MarkReplicas::Item> chunks) {
  std::vector<MarkReplicas::Item> lacked;
  for (const std::vector<MarkReplicas::Item>& batch : in_batches(chunks)) {
    StatChunksRequest request;
    for (const MarkReplicas::Item& item : batch)
      request.chunks.push_back(item.chunk);
    const Result<StatChunksReply> there = co_await room_.order(server, std::move(request));
    if (!there) co_return there.error();
    for (const MarkReplicas::Item& item : batch) {
      const auto status = std::ranges::find(there->chunks, item.chunk, &ReplicaStatus::chunk);
      if (status == there->chunks.end() || status->version < item.version) lacked.push_back(item);
    }
  }
  co_return lacked;
}

// If the former server still has the same data, the disk was copied, not moved: then the chunk is garbage here.
Task<Result<void>> PageComparer::follow_moves(ChunkPass* pass, Differences* found) {
  for (auto& [former, chunks] : found->moved) {
    if (former != pass->server && room_.servers.alive(former)) {
      std::vector<ChunkId> ids;
      for (const MoveReplicas::Item& item : chunks)
        ids.push_back(item.chunk);
      const Result<std::vector<ChunkId>> absent = co_await behind_on(&room_, former, std::move(ids), &found->page);
      if (!absent) co_return absent.error();
      std::erase_if(chunks, [&](const MoveReplicas::Item& item) {
        const bool stays = !std::ranges::binary_search(*absent, item.chunk);
        if (stays) found->garbage.push_back({.chunk = item.chunk, .version = item.version});
        return stays;
      });
    }
    for (std::vector<MoveReplicas::Item>& batch : in_batches(chunks)) {
      MoveReplicas command{
          .from = former, .to = pass->server, .incarnation = pass->incarnation, .chunks = std::move(batch)};
      const Result<ReplyBody> done = co_await room_.core.propose(std::move(command));
      if (!done) co_return done.error();
    }
    pass->moved += chunks.size();
  }
  co_return Result<void>();
}

// If all servers start together, the others may not have registered yet. So a new server waits for them for a while.
Task<Result<void>> PageComparer::find_outdated(ChunkPass* pass, std::vector<ChunkEntry> chunks) {
  const Result<ComparedReplicas> compared = co_await compare_replicas(&room_, std::move(chunks));
  if (!compared) co_return compared.error();
  const Result<void> recorded = co_await record_comparison(&room_, &*compared);
  if (!recorded) co_return recorded;
  if (const auto own = compared->outdated.find(pass->server); own != compared->outdated.end())
    pass->missing += own->second.size();
  for (const NoteSequences::Item& uneven : compared->uneven)
    co_await even_out(uneven);
  const LiveServer* live = room_.servers.find(pass->server);
  const bool is_new = live && room_.now() < live->since + std::chrono::milliseconds(room_.options.server_gone_ms);
  if (compared->lacks_answers && is_new && !pass->routine)
    co_return Error(ErrorCode::kUnavailable, "waiting for the servers of other replicas");
  co_return Result<void>();
}

// The chunks of ended sessions are left to their recovery. If the version bump fails, the writer asks for another one.
Task<void> PageComparer::even_out(NoteSequences::Item uneven) {
  const ChunkLock lock = co_await room_.lock(uneven.chunk);
  const Result<ChunkRecord> chunk = co_await room_.record(uneven.chunk);
  const bool same = chunk && chunk->version == uneven.version && chunk->state == ChunkState::kOpen && !chunk->pending;
  if (!same || !room_.core.machine().session(chunk->session)) co_return;
  const Result<Raises::Raised> raised =
      co_await raises_.raise(uneven.chunk, chunk->session, {}, false, {}, uneven.sequence);
  if (!raised) room_.chunk_log.failed("master.repair_failed", raised.error(), "chunk={}", uneven.chunk);
}

// Readers cannot use such a replica, and repair cannot overwrite it. So it is marked. It leaves the record only after
// the acceptance, and if another copy answers: a chunk that loses all its copies adopts it. True if the record changed.
Task<bool> PageComparer::drop_too_new(ServerId server, MarkReplicas::Item item) {
  const ChunkLock lock = co_await room_.lock(item.chunk);
  Result<ChunkRecord> chunk = co_await room_.record(item.chunk);
  if (!chunk || chunk->version != item.version || !chunk->is_on(server)) co_return false;
  if (is_current_on(*chunk, server)) {
    const Result<void> marked = co_await room_.mark(server, ReplicaState::kMissing, {item});
    co_return marked.has_value();
  }
  if (room_.core.machine().restore()) co_return false;
  chunk->goal = Goal(1);  // repair may need this server for the other copies
  const Result<void> confirmed = co_await confirm_other_copies(&room_, {item.chunk, *chunk}, server);
  if (!confirmed) co_return false;
  SetReplicas rest{.chunk = item.chunk, .expected_version = item.version, .replicas = {}};
  for (const ReplicaRecord& replica : chunk->replicas) {
    if (replica.server != server) rest.replicas.push_back({.server = replica.server, .state = replica.state});
  }
  const Result<ReplyBody> dropped = co_await room_.core.propose(std::move(rest));
  // The server would refuse to delete the recorded version. A later comparison queues the right one.
  if (dropped) (void)co_await room_.core.propose(RemoveGarbage{.server = server, .chunks = {item.chunk}});
  co_return dropped.has_value();
}

Task<Result<void>> PageComparer::resolve(ChunkPass* pass, Differences* found) {
  const ServerId server = pass->server;
  if (LiveServer* live = found->newer && pass->routine ? room_.servers.find(server) : nullptr) {
    live->ask_again = true;  // voids its proof first, or it would pass at its next registration
    co_return Error(ErrorCode::kConflict, "chunk " + to_string(found->newer) + " is newer than its record");
  }
  if (found->newer) co_return refused_.refuse(server, found->newer);
  for (const InodeId file : found->changed_in_snapshots)
    restored_.note_changed_snapshot(file);
  Result<std::vector<MarkReplicas::Item>> missing = co_await lacking(server, std::move(found->doubtful));
  if (!missing) co_return missing.error();
  Result<void> done = co_await follow_moves(pass, found);
  if (!found->moved_bad.empty()) co_await room_.mark_bad(server, found->moved_bad);  // even if only some have moved
  if (done && !found->adopted.empty()) done = co_await restored_.adopt(server, pass->incarnation, found->adopted);
  if (done && !room_.restoring()) co_await add_adopted(&room_, server, &found->adopted, &found->unsure);
  if (done && !found->adopted_parts.empty())
    done = co_await restored_.adopt_parts(server, std::move(found->adopted_parts));
  if (done && !missing->empty()) done = co_await room_.mark(server, ReplicaState::kMissing, *missing);
  if (done && !room_.restoring()) done = co_await find_outdated(pass, std::move(found->unsure));
  if (!done) co_return done;
  for (const MarkReplicas::Item& item : found->too_new) {
    const bool changed = co_await drop_too_new(server, item);
    if (changed) pass->needs_another = true;
  }
  // A repair's copy and a clone are logged only when they are complete.
  std::erase_if(found->garbage, [this](const AddGarbage::Item& item) {
    return room_.running.contains(whole_of(item.chunk)) || room_.cloning.contains(item.chunk);
  });
  found->garbage.insert(found->garbage.end(), found->old_parts.begin(), found->old_parts.end());
  for (std::vector<AddGarbage::Item>& batch : in_batches(found->garbage)) {
    const Result<ReplyBody> added =
        co_await room_.core.propose(AddGarbage{.server = server, .chunks = std::move(batch)});
    if (!added) co_return added.error();
  }
  pass->missing += missing->size();
  pass->garbage += found->garbage.size();
  co_return Result<void>();
}

Task<Result<void>> PageComparer::compare_next(ChunkPass* pass) {
  const Machine& machine = room_.core.machine();
  const ChunkId next_chunk{machine.counters().next_chunk};
  Result<ListChunksReply> listed = co_await list(pass->server, pass->after);
  if (!listed) co_return listed.error();
  const LiveServer* live = room_.servers.find(pass->server);
  if (!live || live->incarnation != pass->incarnation) co_return ErrorCode::kCancelled;

  const ChunkId end = listed->last || listed->chunks.empty() ? ChunkId{UINT64_MAX} : listed->chunks.back().chunk;
  Differences asked{.page = {pass->server, pass->after, end, next_chunk, std::move(listed->chunks)},
                    .routine = pass->routine,
                    .restore = machine.restore(),
                    .version_floor = machine.cluster().version_floor,
                    .formerly = live->formerly};
  auto find = [&machine, asked = std::move(asked)]() mutable -> Result<Differences> {
    if (Result<void> done = asked.find(machine); !done) return done.error();
    return std::move(asked);
  };
  Result<Differences> found = co_await room_.core.pools().compare->run(std::move(find));
  if (!found) co_return found.error();
  const Result<void> resolved = co_await resolve(pass, &*found);
  if (!resolved) co_return resolved;

  pass->unknown.add(found->unknown, found->stale);
  if (found->unused_writes) pass->unknown.newer = found->unused_writes;
  if (found->has_spare) pass->unknown.has_spare = true;
  pass->chunks += found->page.held.size();
  pass->after = found->page.end;
  pass->ended = pass->after.value == UINT64_MAX;
  if (LiveServer* server = pass->ended && pass->needs_another ? room_.servers.find(pass->server) : nullptr)
    server->ask_again = true;
  co_return Result<void>();
}

}  // namespace cairn
