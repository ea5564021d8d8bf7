#include "master/chunks/servers/reports.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "common/base/log.h"
#include "master/chunks/servers/held_page.h"

namespace cairn {

namespace {
constexpr size_t kPagesWaitingMax = 4;
constexpr Duration kPageWait = std::chrono::milliseconds(1500);  // half of a chunkserver's deadline
constexpr Duration kReportSilence = std::chrono::seconds(60);    // between two pages

// The server whose replica this is according to the record, if the disk was moved here, or has returned after it was
// missing. 0 if there is no such server, or the record is already right.
ServerId back_from(const ChunkRecord& chunk, const ReplicaStatus& status, ServerId here,
                   const std::vector<ServerId>& formerly) {
  if (status.version != chunk.version || !status.complete || chunk.pending) return {};
  if (const ReplicaRecord* named = chunk.replica_on(here))
    return named->state == ReplicaState::kMissing || named->state == ReplicaState::kBad ? here : ServerId();
  const auto named = std::ranges::find_if(
      chunk.replicas, [&](const ReplicaRecord& replica) { return contains(formerly, replica.server); });
  return named == chunk.replicas.end() ? ServerId() : named->server;
}

AdoptReplicas::Item adopted_item(const ReplicaStatus& status) {
  return {.chunk = status.chunk,
          .version = status.version,
          .state = status.state,
          .complete = static_cast<uint8_t>(status.complete),
          .verified = static_cast<uint8_t>(status.verified),
          .length = status.length};
}
}  // namespace

// A disk that was moved from a server with several disks still has that server's id. A server that only restarted at a
// new address sends no more heartbeats from the old one.
Task<std::optional<std::string>> Reports::lives_elsewhere(ServerId server, std::string address) {
  const auto elsewhere = [&]() -> const LiveServer* {
    const LiveServer* known = room_.servers.find(server);
    return known && known->address != address && room_.servers.alive(server) ? known : nullptr;
  };
  const LiveServer* known = elsewhere();
  if (!known) co_return std::nullopt;
  const TimePoint heard = known->heard;
  const Duration beat = std::chrono::milliseconds(room_.options.heartbeat_ms);
  Result<void> slept = co_await tasks_.sleep_for(beat + beat / 2);
  known = elsewhere();
  if (!slept || !known || known->heard <= heard) co_return std::nullopt;
  co_return known->address;
}

Task<Result<RegisterServerReply>> Reports::register_server(RegisterServerRequest request) {
  ClusterId cluster = room_.core.cluster();
  if (request.cluster && request.cluster != cluster) {
    co_return Error(ErrorCode::kWrongCluster, "chunkserver " + to_string(request.server) + " belongs to cluster " +
                                                  to_string(request.cluster) + ", but this is cluster " +
                                                  to_string(cluster));
  }
  if (!request.server || request.address.empty())
    co_return Error(ErrorCode::kInvalid, "the chunkserver's id or address is missing");
  Result<void> accepted = refused_.check(request.server, request.incarnation);
  if (!accepted) co_return accepted.error();
  std::optional<std::string> elsewhere = co_await lives_elsewhere(request.server, request.address);
  if (elsewhere)
    co_return Error(ErrorCode::kExists,
                    "chunkserver " + to_string(request.server) + " is still running at " + *elsewhere);
  RegisterServer command{.server = request.server,
                         .address = request.address,
                         .domain = request.domain,
                         .program = request.program,
                         .boot_id = request.boot_id,
                         .incarnation = request.incarnation};
  Result<RegisterServerResult> result = co_await room_.core.propose_for<RegisterServerResult>(std::move(command));
  if (!result) co_return result.error();
  room_.servers.registered(request);
  log_info("master.server_registered", "server={} address={} incarnation={} new={} rebooted={}", request.server,
           request.address, request.incarnation, result->is_new, result->rebooted);
  came_();
  ClusterRecord record = room_.core.machine().cluster();
  co_return RegisterServerReply{.cluster = cluster,
                                .term = room_.core.term(),
                                .log_time_ms = room_.core.log_time_ms(),
                                .keys = std::move(record.keys),
                                .heartbeat_ms = room_.options.heartbeat_ms,
                                .revocations = record.revocations,
                                .revoked = std::move(record.revoked)};
}

Task<Result<HeartbeatReply>> Reports::heartbeat(HeartbeatRequest request) {
  ClusterRecord record = room_.core.machine().cluster();
  HeartbeatReply reply{.term = room_.core.term(),
                       .log_time_ms = room_.core.log_time_ms(),
                       .keys = std::move(record.keys),
                       .revocations = record.revocations};
  if (request.revocations != record.revocations) reply.revoked = std::move(record.revoked);
  LiveServer* server = room_.servers.find(request.server);
  // The server must register first if it has restarted, or only the records know it. ask_again makes it register and
  // report once more.
  if (!server || server->incarnation != request.incarnation || server->ask_again) {
    reply.register_again = true;
    co_return reply;
  }
  bool was_silent = !room_.servers.alive(request.server);
  server->heard = room_.now();
  if (was_silent) came_();
  server->space = request.space;
  if (server->freed.reported(request.space)) {
    room_.need.freed(room_.now());
    room_.full.freed(request.server, room_.now());
  }
  server->copy_bytes_per_second = request.copy_bytes_per_second;
  server->promised_bytes = 0;
  if (!request.bad_chunks.empty()) {
    std::vector<MarkReplicas::Item> items;
    for (ChunkId chunk : request.bad_chunks)
      items.push_back({.chunk = chunk, .version = 0});
    log_warning("master.bad_chunks", "server={} count={}", request.server, items.size());
    tasks_.spawn(room_.mark_bad(request.server, std::move(items)));
  }
  co_return reply;
}

struct Reports::ReportPage : HeldPage {
  std::optional<RestoreRecord> restore;
  std::vector<ServerId> formerly;  // LiveServer::formerly
  bool knows_moves = false;        // all masters know MoveReplicas
};

struct Reports::Report {
  explicit Report(Executor& executor) : compared(executor) {}
  ServerId server;
  uint64_t incarnation = 0;
  ChunkId next_chunk;
  ChunkId after;      // the last chunk of the pages so far
  bool last = false;  // the last page has arrived
  std::deque<ReportPage> pages;
  Condition compared;  // signaled when a page arrives, and when one was compared
  uint64_t chunks = 0, missing = 0, garbage = 0, moved = 0;
  RestoredChunks::Unknown unknown;
};

Task<Result<EmptyReply>> Reports::chunk_report(ChunkReportRequest request) {
  const LiveServer* server = room_.servers.find(request.server);
  if (!server || server->incarnation != request.incarnation) {
    co_return Error(ErrorCode::kConflict, "chunkserver " + to_string(request.server) + " is not registered");
  }
  std::shared_ptr<Report> report;
  if (request.first) {
    report = std::make_shared<Report>(room_.core.world().executor());
    report->server = request.server;
    report->incarnation = request.incarnation;
    report->next_chunk = ChunkId{room_.core.machine().counters().next_chunk};
    reports_[request.server] = report;
    tasks_.spawn(reconcile(report, room_.leadership));
  } else if (auto known = reports_.find(request.server); known != reports_.end()) {
    report = known->second;
  }
  if (!report || report->incarnation != request.incarnation || report->last)
    co_return Error(ErrorCode::kConflict, "a chunk report must begin with its first page");
  if (request.chunks.empty() && !request.last) co_return EmptyReply{};
  bool in_order = std::ranges::is_sorted(request.chunks, {}, &ReplicaStatus::chunk) &&
                  (request.chunks.empty() || request.chunks.front().chunk > report->after);
  if (!in_order) co_return Error(ErrorCode::kInvalid, "the chunks of a report must be in ascending order");
  Result<void> accepted = refused_.check_chunks(request.server, request.chunks);
  if (!accepted) {
    reports_.erase(request.server);
    co_return accepted.error();
  }
  ReportPage page;
  page.server = request.server;
  page.after = report->after;
  page.end = request.last ? ChunkId{UINT64_MAX} : request.chunks.back().chunk;
  page.next_chunk = report->next_chunk;
  page.held = std::move(request.chunks);
  report->after = page.end;
  report->last = request.last;
  report->pages.push_back(std::move(page));
  report->compared.notify_all();
  // The server waits for the answer before it sends the next page: a late answer slows it down.
  TimePoint until = room_.now() + kPageWait;
  while (report->pages.size() > kPagesWaitingMax) {
    Result<void> compared = co_await report->compared.wait_until(room_.clock(), until);
    if (!compared) break;
  }
  co_return EmptyReply{};
}

// Differences between a page and the records.
struct Reports::Differences {
  std::vector<MarkReplicas::Item> missing;
  std::vector<AddGarbage::Item> garbage;
  std::map<ServerId, std::vector<MoveReplicas::Item>> moved;  // by the server that the record names
  std::vector<ChunkId> doubtful;                              // in the records, but not in the report
  // After a recovery of the metadata these are used instead of garbage and of outdated replicas:
  std::vector<AdoptReplicas::Item> adopted;
  std::vector<ReplicaStatus> unknown;
  uint64_t stale = 0;
};

// Runs on a pool thread, concurrently with apply().
Result<Reports::Differences> Reports::compare(const Machine& machine, const ReportPage& page) {
  Differences found;
  const std::optional<RestoreRecord>& restore = page.restore;
  for (const ReplicaStatus& status : page.held) {
    Result<ChunkRecord> chunk = machine.chunk(status.chunk, ReadMode::kMayBlock);
    if (!chunk && !chunk.failed_with(ErrorCode::kNotFound)) return chunk.error();
    const ReplicaRecord* replica = chunk ? chunk->replica_on(page.server) : nullptr;
    bool pending = chunk && chunk->pending;
    if (restore) {
      bool granted_before = chunk && chunk->refs == 0 && chunk->session < restore->session;
      if (!chunk || granted_before) {
        found.unknown.push_back(status);
      } else if (!replica && !pending) {
        ++found.stale;
      }
      bool as_recorded = replica && replica->state == ReplicaState::kCurrent && status.version == chunk->version;
      if (chunk && !granted_before && !restore->finished && !as_recorded) found.adopted.push_back(adopted_item(status));
      if (!restore->finished || !replica) continue;
    }
    const ServerId former =
        chunk && page.knows_moves ? back_from(*chunk, status, page.server, page.formerly) : ServerId();
    if (former) {
      found.moved[former].push_back({status.chunk, status.version, static_cast<uint8_t>(status.verified)});
    } else if (!replica && !pending) {
      if (status.chunk < page.next_chunk) found.garbage.push_back({.chunk = status.chunk, .version = status.version});
    } else if (replica && status.version < chunk->version && replica->state == ReplicaState::kCurrent) {
      found.missing.push_back({.chunk = status.chunk, .version = chunk->version});  // an old version is not a copy
    }
  }
  const Result<std::vector<ChunkEntry>> missing = not_held(machine, page);
  if (!missing) return missing.error();
  for (const ChunkEntry& entry : *missing)
    found.doubtful.push_back(entry.id);
  return found;
}

Task<Result<void>> Reports::reconcile_page(std::shared_ptr<Report> report, ReportPage page) {
  const ServerId server = report->server;
  report->chunks += page.held.size();
  page.restore = room_.core.machine().restore();
  const bool restored = page.restore.has_value();
  const LiveServer* live = room_.servers.find(server);
  if (live) page.formerly = live->formerly;
  page.knows_moves = room_.core.all_have(Ability::kMovedReplicas);  // masters up to 0.1.1 lack MoveReplicas
  auto compare_all = [page = std::move(page)](Machine& machine) { return compare(machine, page); };
  Result<Differences> found = co_await room_.look(std::move(compare_all));
  if (!found) co_return found.error();
  // Chunks that arrived after the report was made are not missing, so the server is asked about them again.
  Result<std::vector<ChunkId>> absent = co_await room_.absent_on(server, std::move(found->doubtful));
  if (!absent) co_return absent.error();
  for (ChunkId chunk : *absent)
    found->missing.push_back({.chunk = chunk, .version = 0});
  Result<void> done;
  for (auto& [former, chunks] : found->moved) {
    if (former != server) done = co_await leave_there(former, chunks, found->garbage);
    if (!done) co_return done;
    report->moved += chunks.size();
    for (std::vector<MoveReplicas::Item>& batch : in_batches(chunks)) {
      MoveReplicas command{
          .from = former, .to = server, .incarnation = report->incarnation, .chunks = std::move(batch)};
      Result<ReplyBody> moved = co_await room_.core.propose(std::move(command));
      if (!moved) co_return moved.error();
    }
  }
  report->missing += found->missing.size();
  report->garbage += found->garbage.size();
  if (!found->adopted.empty()) {
    done = co_await restored_.adopt(server, report->incarnation, std::move(found->adopted));
    if (!done) co_return done;
  }
  if (restored) report->unknown.add(found->unknown, found->stale);
  if (!found->missing.empty()) {
    done = co_await room_.mark(server, ReplicaState::kMissing, std::move(found->missing));
    if (!done) co_return done;
  }
  for (std::vector<AddGarbage::Item>& batch : in_batches(found->garbage)) {
    Result<ReplyBody> added = co_await room_.core.propose(AddGarbage{.server = server, .chunks = std::move(batch)});
    if (!added) co_return added.error();
  }
  co_return Result<void>();
}

Task<Result<void>> Reports::leave_there(ServerId former, std::vector<MoveReplicas::Item>& chunks,
                                        std::vector<AddGarbage::Item>& garbage) {
  std::vector<MoveReplicas::Item> moved;
  for (const std::vector<MoveReplicas::Item>& batch : in_batches(chunks)) {
    if (!room_.servers.alive(former)) break;
    StatChunksRequest request;
    for (const MoveReplicas::Item& item : batch)
      request.chunks.push_back(item.chunk);
    auto there = co_await room_.order(former, std::move(request));
    if (!there) co_return there.error();
    for (const MoveReplicas::Item& item : batch) {
      if (std::ranges::find(there->chunks, item.chunk, &ReplicaStatus::chunk) == there->chunks.end()) {
        moved.push_back(item);
      } else {
        garbage.push_back({.chunk = item.chunk, .version = item.version});
      }
    }
  }
  if (room_.servers.alive(former)) chunks = std::move(moved);
  co_return Result<void>();
}

Task<void> Reports::reconcile(std::shared_ptr<Report> report, uint64_t leadership) {
  const ServerId server = report->server;
  // False if this report no longer matters, or the server has begun another one.
  auto goes_on = [this, report, server, leadership] {
    const LiveServer* live = room_.servers.find(server);
    auto known = reports_.find(server);
    return room_.current(leadership) && live && live->incarnation == report->incarnation && known != reports_.end() &&
           known->second == report;
  };
  while (goes_on() && (!report->last || !report->pages.empty())) {
    if (report->pages.empty()) {
      Result<void> came = co_await report->compared.wait_until(room_.clock(), room_.now() + kReportSilence);
      if (!came && report->pages.empty()) co_return;  // it registers again when it returns
      continue;
    }
    ReportPage page = std::move(report->pages.front());
    report->pages.pop_front();
    Result<void> done = co_await reconcile_page(report, std::move(page));
    report->compared.notify_all();
    if (!done && goes_on()) {
      room_.chunk_log.failed("master.report_not_settled", done.error(), "server={}", server);
      co_await ask_to_report_again(server);
      co_return;
    }
  }
  if (!goes_on()) co_return;
  reports_.erase(server);
  retry_.succeeded(server);
  log_info("master.report", "server={} chunks={} missing={} garbage={} moved={}", server, report->chunks,
           report->missing, report->garbage, report->moved);
  if (room_.core.machine().restore()) restored_.note_unknown(server, std::move(report->unknown));
  room_.servers.find(server)->reported = true;
  room_.work.notify_all();
}

Task<void> Reports::ask_to_report_again(ServerId server) {
  reports_.erase(server);
  Result<void> slept = co_await tasks_.sleep_until(retry_.failed(server, room_.now()));
  LiveServer* live = slept ? room_.servers.find(server) : nullptr;
  if (live && !live->reported && !reports_.contains(server)) live->ask_again = true;
}

}  // namespace cairn
