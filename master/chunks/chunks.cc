#include "master/chunks/chunks.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "common/rpc/room_hint.h"
#include "master/chunks/backup/backups.h"
#include "master/chunks/cold/cold_scan.h"
#include "master/chunks/compare/audit.h"
#include "master/chunks/compare/reports.h"
#include "master/chunks/compare/sequences.h"
#include "master/chunks/garbage.h"
#include "master/chunks/overview.h"
#include "master/chunks/repair/balancer.h"
#include "master/chunks/repair/garbage_reuse.h"
#include "master/chunks/repair/marked_copies.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/servers/capability_keys.h"
#include "master/chunks/servers/check_server.h"
#include "master/chunks/servers/check_stop.h"
#include "master/chunks/servers/down_copies.h"
#include "master/chunks/servers/reach_watch.h"
#include "master/chunks/servers/remove_server.h"
#include "master/chunks/servers/reported_replicas.h"
#include "master/chunks/servers/server_care.h"
#include "master/chunks/space/fill_forecast.h"
#include "master/chunks/space/new_chunks.h"
#include "master/chunks/space/space_sharing.h"
#include "master/chunks/survival/survival_watch.h"
#include "master/chunks/writing/decodings.h"
#include "master/chunks/writing/failed_replicas.h"
#include "master/chunks/writing/handovers.h"
#include "master/chunks/writing/idle_chunks.h"
#include "master/chunks/writing/newest_open.h"
#include "master/chunks/writing/recovery.h"
#include "master/chunks/writing/stuck_bumps.h"
#include "master/chunks/writing/unsharing.h"
#include "master/chunks/writing/write_fence.h"

namespace cairn {

namespace {
// Chunkservers look for a new leader every tenth of a second (ServerAgent). Those that have not registered after this
// time are not waited for.
constexpr Duration kServersWait = std::chrono::seconds(1);
constexpr Duration kSilencePause = std::chrono::milliseconds(100);  // a heartbeat wakes no waiter
constexpr Duration kRecoveryWait = std::chrono::seconds(10);
constexpr int kOpenAttemptsMax = 5;
// If one chunkserver returns, others often follow with their next heartbeat, and any of them may have the replica with
// the most data.
constexpr Duration kComeTogether = std::chrono::milliseconds(1500);
constexpr Duration kLogPeriod = std::chrono::seconds(60);
}  // namespace

struct Chunks::Parts {
  Parts(MasterCore& core, ServerConnections& connections, UnheldFiles& unheld, Nearness& nearness, ChunkOptions options)
      : room(core, connections, nearness, options),
        raises(room),
        handovers(room),
        decoder(room),
        unsharing(room, raises, handovers, decoder),
        recovery(room, raises),
        garbage(room),
        reuse(room, garbage),
        marked(room),
        steps(room, raises, garbage),
        repair(room, raises, steps),
        balancer(room, steps, repair, garbage),
        cold(room, decoder, repair),
        new_chunks(room, balancer, garbage),
        decodings(room, raises, decoder, unsharing, new_chunks),
        failed_replicas(room, raises, new_chunks),
        idle(room, raises, unheld),
        restored(room),
        refused(room),
        reported(room),
        pages(room, raises, restored, refused),
        comparisons(room, pages, restored),
        audit(room, pages),
        reports(room, comparisons, refused, [this] { server_came(); }),
        reach(room, connections),
        keys(room),
        backups(room),
        down(room),
        survival(room, down, repair),
        overview(room, down, survival, repair, balancer, restored, refused, forecast, backups, new_chunks),
        sharing(room, new_chunks, overview),
        tasks(room.make_tasks()) {}
  // Retries what failed while a chunkserver was missing.
  void server_came();
  Task<void> tell_sums();
  // As HeartbeatReply::write_fence_ms.
  uint64_t write_fence_ms() {
    return fence.advance(room.core.machine().counters().trees.last_lock_ms, room.core.log_time_ms(),
                         room.options.capability_life_ms);
  }

  ChunkRoom room;
  Raises raises;
  Handovers handovers;
  Decoder decoder;
  Unsharing unsharing;
  Recovery recovery;
  Garbage garbage;
  GarbageReuse reuse;
  MarkedCopies marked;
  RepairSteps steps;
  Repair repair;
  Balancer balancer;
  ColdScan cold;
  NewChunks new_chunks;
  Decodings decodings;
  FailedReplicas failed_replicas;
  IdleChunks idle;
  RestoredChunks restored;
  RefusedServers refused;
  ReportedReplicas reported;
  PageComparer pages;
  Comparisons comparisons;
  Audit audit;
  Reports reports;
  ReachWatch reach;
  CapabilityKeys keys;
  Backups backups;
  DownCopies down;
  SurvivalWatch survival;
  FillForecast forecast;
  Overview overview;
  SpaceSharing sharing;
  WriteFence fence;
  NewestOpen::Table opens;
  TimePoint led_since{};
  TaskGroup tasks;
};

Chunks::Chunks(MasterCore& core, ServerConnections& connections, UnheldFiles& unheld, Nearness& nearness,
               ChunkOptions options)
    : parts_(std::make_unique<Parts>(core, connections, unheld, nearness, options)) {}

Chunks::~Chunks() {
  parts_->room.chunk_log.tell();
}

void Chunks::start() {
  Parts& parts = *parts_;
  ChunkRoom& room = parts.room;
  parts.led_since = room.now();
  for (const ServerEntry& entry : room.core.machine().servers()) {
    room.servers.expect(entry.id, entry.server);
    room.servers.care_for(entry.id, entry.server, room.core.log_time_ms());
  }
  room.servers.set_labels(room.core.machine().cluster().labels);
  parts.restored.start();
  if (room.options.audit_period_ms > 0) parts.audit.start();
  parts.reach.start();
  parts.keys.start();
  parts.recovery.start();
  parts.repair.start();
  parts.balancer.start();
  parts.cold.start();
  parts.garbage.start();
  parts.reuse.start();
  parts.marked.start();
  parts.idle.start();
  parts.down.start();
  parts.survival.start();
  parts.backups.start();
  parts.sharing.start();
  parts.tasks.spawn(parts.tell_sums());
}

void Chunks::excuse_silence() {
  parts_->room.servers.excuse_silence();
}

void Chunks::Parts::server_came() {
  const TimePoint soon = room.now() + kComeTogether;
  room.retry.all_at(soon);
  recovery.try_all_at(soon);
  raises.pace().all_now(room.now());
  room.work.notify_all();
}

Task<void> Chunks::Parts::tell_sums() {
  for (;;) {
    (void)co_await tasks.sleep_for(kLogPeriod);
    room.chunk_log.tell();
    raises.forget_old();
    room.retry.forget_old(room.now());
    room.writer_waits.forget_old();
    uint64_t total = 0;
    uint64_t free = 0;
    for (const ServerView& server : room.servers.view().servers()) {
      total += server.total_bytes;
      free += server.free_bytes;
    }
    forecast.note(room.now(), total, free);
  }
}

// ---------------------------------------------------------------- for clients

Task<void> Chunks::wait_for_servers() {
  Parts& parts = *parts_;
  TimePoint until =
      parts.led_since + std::min<Duration>(std::chrono::milliseconds(parts.room.options.server_dead_ms), kServersWait);
  while (parts.room.now() < until && parts.room.servers.alive_count() < parts.room.servers.ids().size()) {
    Result<void> registered = co_await parts.room.work.wait_until(parts.room.clock(), until);
    if (!registered) co_return;
  }
}

Task<std::pair<uint64_t, uint64_t>> Chunks::space(Goal goal, uint8_t min_copies) {
  co_await wait_for_servers();
  ChunkRoom& room = parts_->room;
  const uint8_t needed = std::clamp<uint8_t>(room.least_copies(min_copies), 1, std::max<uint8_t>(goal.copies(), 1));
  const auto is_silent = [&room](ServerId id) { return !room.servers.alive(id) && !room.servers.gone(id); };
  const TimePoint until = room.now() + std::chrono::milliseconds(room.options.server_gone_ms);
  const auto lacks_servers = [&] {
    return room.servers.alive_count() < needed ||
           can_write(room.servers.view(), {.count_min = needed, .on_one_disk = true}).when == Writable::kAfterReturn;
  };
  while (room.now() < until && std::ranges::any_of(room.servers.ids(), is_silent) && lacks_servers())
    (void)co_await room.work.wait_until(room.clock(), room.now() + kSilencePause);
  co_return overview().space(goal, min_copies);
}

Task<Result<AskSpaceReply>> Chunks::ask_space(AskSpaceRequest request, uint64_t trash_bytes) {
  co_await wait_for_servers();
  Result<AskSpaceReply> reply = co_await parts_->sharing.ask(std::move(request), trash_bytes);
  co_return reply;
}

Task<Result<void>> Chunks::place(SessionId session, GrantChunksOp& op) {
  const WriterWaits::Work work(parts_->room.writer_waits, session);
  const Result<void> placed = co_await parts_->new_chunks.place(op);
  if (placed.failed_with(ErrorCode::kTooFewReplicas) && !waits_for_room(placed.error()))
    parts_->room.writer_waits.note_outage(session);
  co_return placed;
}

bool Chunks::keeps_waiting(SessionId session) const {
  return parts_->room.writer_waits.waits(session) || lacks_servers_for(session);
}

// A writer reports servers that hang only when its request to them has timed out, which can outlast its session.
bool Chunks::lacks_servers_for(SessionId session) const {
  const ChunkRoom& room = parts_->room;
  const size_t needed = room.least_copies(room.core.machine().cluster().default_min_copies);
  const bool has_too_few = room.servers.alive_count() < std::min(needed, room.servers.ids().size());
  return has_too_few || room.writer_waits.waits_for_servers(session);
}

Task<Result<DecodeChunkReply>> Chunks::decode(DecodeChunkRequest request) {
  const Result<void> usable = co_await parts_->restored.wait_restored();
  if (!usable) co_return usable.error();
  co_await wait_for_servers();
  const Result<DecodeChunkReply> reply = co_await parts_->decodings.decode(request);
  co_return reply;
}

void Chunks::complete(ChunkGrant& grant, SessionId session) {
  for (ReplicaAddress& replica : grant.replicas)
    replica = parts_->room.address_of(replica.server);
  parts_->room.nearness.order_chain(session, grant.replicas);
  grant.capability =
      parts_->room.sign(grant.chunk, grant.version, session, CapabilityRights::kRead | CapabilityRights::kWrite);
}

Task<Result<OpenChunkReply>> Chunks::open_for_writing(OpenChunkRequest request) {
  const NewestOpen open(parts_->opens, {request.inode, request.index});
  const WriterWaits::Work work(parts_->room.writer_waits, request.session);
  for (int attempt = 0;; ++attempt) {
    Result<OpenChunkReply> reply = co_await try_open(request, &open);
    if (reply) co_return reply;
    const Error error =
        co_await parts_->new_chunks.refuse(reply.error(), request.session, request.inode, request.index);
    if (waits_for_room(error)) parts_->room.writer_waits.note(request.session);
    // Meanwhile the chunk became shared or was replaced, or a version bump that the previous leader had begun for
    // another session was completed, so that the chunk is open for that one.
    const bool moved = error.code == ErrorCode::kConflict || error.code == ErrorCode::kBusy;
    if (!moved) co_return error;
    if (attempt == kOpenAttemptsMax) co_return Error(ErrorCode::kOverload, error.message());
  }
}

Task<Result<OpenChunkReply>> Chunks::try_open(OpenChunkRequest request, const NewestOpen* open) {
  Parts& parts = *parts_;
  SessionId session = request.session;
  InodeId inode = request.inode;
  uint64_t index = request.index;
  Result<void> usable = co_await parts.restored.wait_restored();
  if (!usable) co_return usable.error();
  co_await wait_for_servers();
  Result<FileChunk> own = co_await parts.unsharing.own_chunk(inode, index);
  if (!own) co_return own.error();
  ChunkId chunk = own->id;
  const ChunkLock lock = co_await parts.room.lock(chunk);
  if (open->superseded()) co_return Error(ErrorCode::kOverload, "a later request opens chunk " + to_string(chunk));
  const bool coded = own->chunk.is_coded();
  Task<Result<Raises::Raised>> taking =
      coded ? parts.decoder.open(chunk, session) : parts.handovers.take(chunk, session, request.released);
  Result<Raises::Raised> raised = co_await std::move(taking);
  if (!raised && own->chunk.state == ChunkState::kOpen) {
    // The chunk was left open, by another session that has no lease any more, or by this one when it gave up its
    // writes. Recover it first: replicas may have accepted writes that the new writer does not know. It would use the
    // same sequence numbers again, and mistake those writes for its own.
    Result<void> recovered = co_await parts.raises.recover_locked(chunk);
    if (!recovered) co_return recovered.error();
  }
  if (!raised && !coded) raised = co_await parts.raises.raise(chunk, session);
  if (!raised) co_return raised.error();
  Result<OpenChunkReply> reply = co_await parts.raises.open_reply(chunk, session, std::move(*raised));
  if (!reply) co_return reply;
  // Read this only now: a recovery may have hidden bytes that the previous writer had not committed.
  auto ask = [inode, index](Machine& machine, ReadMode mode) { return machine.layout(inode, index, 1, mode); };
  Result<std::vector<FileChunk>> layout = co_await parts.room.core.read(ask);
  if (!layout) co_return layout.error();
  if (layout->empty() || layout->front().id != chunk)
    co_return Error(ErrorCode::kConflict, "chunk " + to_string(chunk) + " no longer belongs to the file");
  reply->limit = layout->front().limit;
  co_return reply;
}

Task<Result<OpenChunkReply>> Chunks::replica_failed(ReplicaFailedRequest request) {
  co_await wait_for_servers();
  Result<OpenChunkReply> reply = co_await parts_->failed_replicas.replace(std::move(request));
  co_return reply;
}

Task<Result<void>> Chunks::void_locked(std::vector<ChunkGrant>& grants) {
  for (ChunkGrant& grant : grants) {
    const Result<void> writable = co_await parts_->raises.check_not_locked(grant.chunk);
    if (!writable && !writable.failed_with(ErrorCode::kStale)) co_return writable;
    if (!writable) grant.capability.clear();
  }
  co_return Result<void>();
}

Task<Result<ChunkGrant>> Chunks::renew_grant(SessionId session, ChunkId chunk) {
  Result<ChunkRecord> found = co_await parts_->room.record(chunk);
  if (!found) co_return found.error();
  if (found->session != session || found->state != ChunkState::kOpen) {
    co_return Error(ErrorCode::kStale, "chunk " + to_string(chunk) + " does not belong to this session");
  }
  ChunkGrant grant{.chunk = chunk, .version = found->version, .min_copies = found->min_copies};
  for (const ReplicaRecord& replica : found->replicas)
    grant.replicas.push_back({.server = replica.server, .address = {}});
  complete(grant, session);
  const Result<void> writable = co_await parts_->raises.check_not_locked(chunk);
  if (!writable) co_return writable.error();
  co_return grant;
}

void Chunks::report_bad(ReportBadReplicaRequest request) {
  const ErrorCode error = error_code_from_wire(request.error);
  if (error == ErrorCode::kMissingWrites) parts_->tasks.spawn(check_refusing_replica(&parts_->room, request.chunk));
  if (error == ErrorCode::kOldVersion)
    parts_->tasks.spawn(check_newer_replica(&parts_->room, request.server, request.chunk));
  if (error == ErrorCode::kCorrupt) parts_->reported.report(request.server, request.chunk, request.version);
}

// The file may be truncated or deleted while its reader waits. The reader must then ask for the layout again.
static Error after_wait(const Error& error, ChunkId chunk) {
  if (error.code != ErrorCode::kNotFound) return error;
  return Error(ErrorCode::kOverload, "chunk " + to_string(chunk) + " was removed while it was being recovered");
}

Task<Result<ChunkLocation>> Chunks::location(FileChunk chunk, SessionId session) {
  Parts& parts = *parts_;
  if (parts.room.restoring()) {
    Result<void> usable = co_await parts.restored.wait_restored();
    if (!usable) co_return usable.error();
    Result<ChunkRecord> recovered = co_await parts.room.record(chunk.id);
    if (!recovered) co_return after_wait(recovered.error(), chunk.id);
    chunk.chunk = std::move(*recovered);
  }
  TimePoint until = parts.room.now() + kRecoveryWait;
  // Recover the chunk of a dead writer before anybody reads it. Otherwise two readers could get different data.
  while (chunk.chunk.state == ChunkState::kOpen && !parts.room.core.machine().session(chunk.chunk.session)) {
    // A recovery needs an intact copy. Waiting would also block the reads of the file's other chunks.
    if (!chunk.chunk.redundancy().is_readable()) {
      const Result<InodeRecord> file = co_await parts.room.inode(chunk.chunk.owner);
      // A damaged copy must not be read as a complete file if synced data may follow the known size.
      if (!file || file->attributes.writer_ahead) chunk.chunk.replicas.clear();
      break;
    }
    parts.recovery.hurry(chunk.id, chunk.chunk);
    parts.room.work.notify_all();
    Result<void> waited = co_await parts.room.recovered.wait_until(parts.room.clock(), until);
    Result<ChunkRecord> again = co_await parts.room.record(chunk.id);
    if (!again) co_return after_wait(again.error(), chunk.id);
    chunk.chunk = std::move(*again);
    if (!waited) break;
  }
  // A hard mount waits for such a chunk, and cannot drop the file's pages meanwhile.
  const auto is_up = [&parts](ServerId server) { return parts.room.servers.alive(server); };
  if (chunk.chunk.redundancy().is_readable() && !chunk.chunk.redundancy(is_up).is_readable())
    parts.room.writer_waits.note_outage(session);
  ChunkLocation location = location_now(chunk, session);
  if (chunk.chunk.pending)
    location = co_await locate_in_stuck_bump(&parts.room, chunk.chunk, session, std::move(location));
  co_return location;
}

std::optional<ChunkLocation> Chunks::sealed_location(const FileChunk& chunk, SessionId session) {
  if (parts_->room.restoring() || chunk.chunk.state != ChunkState::kSealed || chunk.chunk.pending) return std::nullopt;
  return location_now(chunk, session);
}

Task<void> Chunks::mark_seals() {
  MasterCore& core = parts_->room.core;
  if (core.machine().cluster().first_seal_mark != 0) co_return;
  (void)co_await core.propose(MarkSeals{});
}

// A recovery raises the floor. It can go back to attributes that a file had with other content. A cluster that is
// restored from a copy repeats all its counters, but not its marks.
static void set_lineage(ChunkLocation& location, const ChunkRecord& chunk, const ClusterRecord& cluster) {
  const uint64_t mark = chunk.seal_mark != 0 ? chunk.seal_mark : cluster.first_seal_mark;
  location.lineage = cluster.version_floor + 1 + mark;
  location.unique_lineage = mark != 0;
}

static uint32_t highest_nearness(const std::vector<ReplicaAddress>& replicas) {
  return replicas.empty() ? 0 : std::ranges::max_element(replicas, {}, &ReplicaAddress::nearness)->nearness;
}

ChunkLocation Chunks::location_now(const FileChunk& chunk, SessionId session) {
  Parts& parts = *parts_;
  ChunkLocation location;
  location.index = chunk.index;
  location.chunk = chunk.id;
  location.version = chunk.chunk.version;
  location.open = chunk.chunk.state == ChunkState::kOpen;
  location.limit = chunk.limit;
  location.sequence = chunk.chunk.sequence;
  const uint32_t length = chunk.chunk.length;
  // Trimming a shared coded chunk would decode it, and free nothing.
  if (!chunk.chunk.is_coded() || !(chunk.frozen || chunk.chunk.refs > 1))
    location.cut_off_bytes = std::min(chunk.chunk.allocated_bytes, length - std::min(length, chunk.limit));
  if (!location.open && !parts.room.restoring())
    set_lineage(location, chunk.chunk, parts.room.core.machine().cluster());
  location.capability = parts.room.sign(chunk.id, chunk.chunk.version, session, CapabilityRights::kRead);
  if (chunk.chunk.is_coded()) location.parts = locate_parts(parts.room, chunk.chunk.parts.value());
  if (location.parts) parts.room.nearness.mark(session, location.parts->servers);
  // Most blocks of a damaged copy are intact. It is the last resort, unless it could be outdated without the reader
  // noticing.
  const auto is_up = [&parts](ServerId server) { return parts.room.servers.alive(server); };
  const bool uses_bad = !chunk.chunk.redundancy(is_up).is_readable() &&
                        ((!location.open && location.sequence != 0) || chunk.chunk.replicas.size() == 1);
  std::vector<ReplicaAddress> doubtful;
  for (const ReplicaRecord& replica : chunk.chunk.replicas) {
    if (replica.state != ReplicaState::kCurrent && (!uses_bad || replica.state != ReplicaState::kBad)) continue;
    Result<ServerRecord> server = parts.room.core.machine().server(replica.server);
    if (!server) continue;  // it was just removed
    bool good = replica_verified(chunk.chunk, replica, *server) && parts.room.servers.alive(replica.server);
    (good ? location.replicas : doubtful).push_back(parts.room.address_of(replica.server));
  }
  parts.room.nearness.mark(session, location.replicas);
  std::ranges::move(doubtful, std::back_inserter(location.replicas));
  std::vector<ReplicaAddress> all = location.replicas;
  parts.room.nearness.mark(session, all);
  // Without a sequence number, a reader cannot recognize an outdated replica. So it gets no server that is down or has
  // just returned, unless there are no others.
  const auto is_compared = [&servers = parts.room.servers](const ReplicaAddress& replica) {
    return servers.alive(replica.server) && servers.find(replica.server)->proven;
  };
  if (location.sequence == 0 && std::ranges::any_of(location.replicas, is_compared))
    std::erase_if(location.replicas, std::not_fn(is_compared));
  location.nearer_copy_is_away = highest_nearness(all) > highest_nearness(location.replicas);
  return location;
}

Task<Result<void>> Chunks::recover_range(SessionId writer, InodeId inode, uint64_t first, uint32_t count,
                                         TimePoint deadline) {
  Parts& parts = *parts_;
  Result<void> usable = co_await parts.restored.wait_restored();
  if (!usable) co_return usable;
  auto ask = [inode, first, count](Machine& machine, ReadMode mode) {
    return machine.layout(inode, first, count, mode);
  };
  Result<std::vector<FileChunk>> layout = co_await parts.room.core.read(ask);
  if (!layout) co_return layout.error();
  co_await wait_for_servers();
  for (const FileChunk& part : *layout) {
    if (part.chunk.state == ChunkState::kSealed || part.chunk.session == writer) continue;
    // The caller will try again, and must not find this attempt still running.
    if (parts.room.now() >= deadline) co_return Error(ErrorCode::kTimeout, "sealing the file's chunks took too long");
    const ChunkLock lock = co_await parts.room.lock(part.id);
    const Result<ChunkRecord> locked = co_await parts.room.record(part.id);
    if (writer && locked && locked->session == writer) continue;  // it has opened the chunk meanwhile
    Result<void> recovered = co_await parts.raises.recover_locked(part.id);
    if (!recovered) co_return recovered;
  }
  co_return Result<void>();
}

Task<Result<void>> Chunks::recover_end(Attributes file, std::function<bool()> is_left) {
  if (file.size == 0) co_return Result<void>();
  auto ask = [inode = file.inode, last = (file.size - 1) / kChunkSizeBytes](Machine& machine, ReadMode mode) {
    return machine.layout(inode, last, 1, mode);
  };
  const Result<std::vector<FileChunk>> layout = co_await parts_->room.core.read(ask);
  if (!layout) co_return layout.error();
  if (layout->empty()) co_return Result<void>();
  const ChunkRecord& last = layout->front().chunk;
  // The chunks of dead writers belong to Recovery.
  if (last.state == ChunkState::kSealed || !parts_->room.core.machine().session(last.session)) co_return Result<void>();
  if (!last.pending && !last.redundancy().is_readable())
    co_return Error(ErrorCode::kIo, "the last chunk of inode " + to_string(file.inode) + " has no intact copy");
  co_await wait_for_servers();
  const ChunkLock lock = co_await parts_->room.lock(layout->front().id);
  if (!is_left()) co_return Error(ErrorCode::kBusy, "a mount may be writing it");
  Result<void> recovered = co_await parts_->raises.recover_locked(layout->front().id);
  co_return recovered;
}

void Chunks::released(SessionId session, const std::vector<ReleasedChunk>& chunks) {
  parts_->handovers.released(session, chunks);
}

Task<Result<void>> Chunks::wait_recovered(InodeId inode, TimePoint deadline) {
  Result<void> usable = co_await parts_->restored.wait_restored();
  if (usable) usable = co_await parts_->recovery.wait(inode, deadline);
  co_return usable;
}

TimePoint Chunks::space_lacked_at() const {
  return parts_->new_chunks.lacked_at();
}

bool Chunks::cannot_recover(InodeId inode) const {
  return parts_->recovery.has_failed(inode);
}

// ---------------------------------------------------------------- for chunkservers

Task<Result<RegisterServerReply>> Chunks::register_server(RegisterServerRequest request) {
  Result<RegisterServerReply> reply = co_await parts_->reports.register_server(std::move(request));
  if (reply) reply->write_fence_ms = parts_->write_fence_ms();
  co_return reply;
}

Task<Result<HeartbeatReply>> Chunks::heartbeat(HeartbeatRequest request) {
  const ServerId server = request.server;
  Result<HeartbeatReply> reply = co_await parts_->reports.heartbeat(std::move(request));
  if (!reply) co_return reply;
  reply->catching_up = overview().is_catching_up(server);
  reply->write_fence_ms = parts_->write_fence_ms();
  co_return reply;
}

// ---------------------------------------------------------------- for administrators

Task<Result<RestoreStatusReply>> Chunks::restore_status(RestoreStatusRequest request) {
  return parts_->restored.status(request);
}

Task<Result<EmptyReply>> Chunks::accept_restore() {
  return parts_->restored.accept();
}

Task<Result<CheckServerReply>> Chunks::check_server(CheckServerRequest request) {
  return cairn::check_server(parts_->room, parts_->refused, request);
}

Task<Result<CheckStopReply>> Chunks::check_stop(CheckStopRequest request) {
  co_await wait_for_servers();
  Result<CheckStopReply> reply = co_await cairn::check_stop(parts_->room, std::move(request));
  co_return reply;
}

Task<Result<CareForServerReply>> Chunks::care_for_server(CareForServerRequest request) {
  return cairn::care_for_server(parts_->room, parts_->survival, std::move(request));
}

Task<Result<EmptyReply>> Chunks::set_balancing(SetBalancingRequest request) {
  return cairn::set_balancing(parts_->room, request.off);
}

Task<Result<void>> Chunks::prepare_goals(SetGoalOp& op) {
  ChunkRoom& room = parts_->room;
  const bool cold = op.sets_cold || op.cold_now;
  if (cold || !op.label.empty()) parts_->repair.goals_change();
  for (auto [label, goal] : {std::tie(op.label, op.goal), std::tie(op.cold_label, op.cold_goal)}) {
    if (label.empty()) continue;
    const Result<uint8_t> number = co_await number_of_label(room, std::exchange(label, {}));
    if (!number) co_return number.error();
    goal = goal.with_label(*number);
  }
  co_return Result<void>();
}

Task<Result<RemoveServerReply>> Chunks::remove_server(RemoveServerRequest request) {
  co_await wait_for_servers();
  Result<RemoveServerReply> removed = co_await cairn::remove_server(parts_->room, request);
  if (removed) parts_->backups.keep_soon();
  co_return removed;
}

std::string Chunks::backup_trouble() const {
  return parts_->room.options.dump_interval_ms == 0 ? "rescue.interval is 0" : parts_->backups.failure();
}

const Overview& Chunks::overview() const {
  return parts_->overview;
}

}  // namespace cairn
