#include "master/service/control_service.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/units.h"
#include "common/examine/certificate_expiry.h"
#include "common/proto/warnings.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/trees/cluster_data.h"

namespace cairn {

namespace {
constexpr int kLooksMax = 5;
constexpr Duration kBeforeLookingAgain = std::chrono::milliseconds(300);
constexpr size_t kSilentListedMax = 20;
constexpr size_t kLockedCountedMax = 100'000;  // counted on the loop
constexpr uint32_t kInfoChunksMax = 4096;
// Limits the sessions in one answer. Its other parts need space, too: a thousand chunkservers take 250 KB.
constexpr size_t kSessionsBytesMax = kMaxMessageBytes / 2;
constexpr size_t kSessionBytes = 144;  // without its strings

Error needs_all_rights(const ClientRights::Client& client) {
  return Error(ErrorCode::kAccess, "this concerns the whole cluster, but " +
                                       ClientRights::access_of(client).confinement() +
                                       ": use an administrator's certificate");
}
}  // namespace

ControlService::ControlService(MasterCore& core, Chunks& chunks, Sessions::Kept& kept, Sessions& sessions, Trees& trees,
                               ClientRights& rights, CertificateWatch& certificates, WarningWatch& warnings,
                               Finalizer& finalizer, std::string program)
    : core_(core),
      chunks_(chunks),
      leases_(kept.leases),
      open_files_(kept.open_files),
      recalls_(kept.recalls),
      lapses_(kept.lapses),
      unreported_(kept.unreported),
      locks_(kept.locks),
      sessions_(sessions),
      trees_(trees),
      rights_(rights),
      certificates_(certificates),
      warnings_(warnings),
      finalizer_(finalizer),
      exports_(core, kept, sessions),
      server_care_(core.world().executor()),
      program_(std::move(program)) {}

void ControlService::add_handlers(MethodTable& methods) {
  methods.add<RegisterServerRequest>(
      [this](auto request, auto) { return chunks_.register_server(std::move(request)); });
  methods.add<HeartbeatRequest>([this](auto request, auto rpc) {
    certificates_.heard(request.server, *rpc.connection);
    return chunks_.heartbeat(std::move(request));
  });
  methods.add<RemoveServerRequest>([this](auto request, auto rpc) { return remove_server(request, std::move(rpc)); });
  methods.add<CareForServerRequest>([this](auto request, auto) { return care_for_server(std::move(request)); });
  methods.add<CheckStopRequest>([this](auto request, auto) { return chunks_.check_stop(std::move(request)); });
  methods.add<SetBalancingRequest>([this](auto request, auto) { return chunks_.set_balancing(request); });
  methods.add<SetDefaultGoalRequest>(
      [this](auto request, auto rpc) { return set_default_goal(request, std::move(rpc)); });
  methods.add<ServerDisksRequest>([this](auto request, auto) { return server_disks(request); });
  methods.add<RevokeRequest>([this](auto request, auto rpc) { return revoke(std::move(request), std::move(rpc)); });
  methods.add<LockedSnapshotsRequest>(
      [this](auto request, auto rpc) { return locked_snapshots(request, std::move(rpc)); });
  methods.add<UnlockSnapshotsRequest>([this](auto request, auto) { return trees_.locks().unlock(std::move(request)); });
  methods.add<SetExportRequest>([this](auto request, auto) { return exports_.set_export(std::move(request)); });
  methods.add<RestoreStatusRequest>([this](auto request, auto) { return chunks_.restore_status(request); });
  methods.add<AcceptRestoreRequest>([this](auto, auto) { return chunks_.accept_restore(); });
  methods.add<CheckServerRequest>([this](auto request, auto) { return chunks_.check_server(request); });
  methods.add<StatusRequest>([this](auto request, auto) { return status(request); });
  methods.add<ActivityRequest>([this](auto request, auto) { return activity(request); });
  methods.add<InfoRequest>([this](auto request, auto rpc) { return info(request, std::move(rpc)); });
  methods.add<ListLocksRequest>([this](auto request, auto rpc) { return list_locks(request, std::move(rpc)); });
  methods.add<BreakLocksRequest>([this](auto request, auto rpc) { return break_locks(request, std::move(rpc)); });
  methods.add<WhyRequest>([this](auto request, auto rpc) { return why(request, std::move(rpc)); });
}

Task<Result<ServerDisksReply>> ControlService::server_disks(ServerDisksRequest request) {
  if (request.server && !core_.machine().server(request.server))
    co_return Error(ErrorCode::kNotFound, "no such chunkserver: " + to_string(request.server));
  co_return chunks_.overview().server_disks(request);
}

Task<Result<ActivityReply>> ControlService::activity(ActivityRequest request) {
  co_return sessions_.activity().sum(request, [this] {
    ActivityBoard::Members members{.mounts = {}, .servers = chunks_.overview().servers_with_disks()};
    for (const SessionEntry& entry : core_.machine().sessions()) {
      if (!entry.session.ended && !entry.session.mountpoint.empty())
        members.mounts[entry.id] = entry.session.host + ":" + entry.session.mountpoint;
    }
    return members;
  });
}

Task<Result<RemoveServerReply>> ControlService::remove_server(RemoveServerRequest request, RpcRequest rpc) {
  const Result<void> may_lose = trees_.locks().check_may_endanger(*rpc.connection, "a removal that loses chunks");
  const bool is_held_back = request.force && !may_lose;
  if (is_held_back) request.force = false;
  Result<RemoveServerReply> reply = co_await chunks_.remove_server(request);
  if (is_held_back && reply.failed_with(ErrorCode::kNotEmpty)) co_return may_lose.error().in(reply.error().context);
  co_return reply;
}

Task<Result<LockedSnapshotsReply>> ControlService::locked_snapshots(LockedSnapshotsRequest request, RpcRequest rpc) {
  if (const ClientRights::ClientRef client = rights_.restricted(*rpc.connection)) co_return needs_all_rights(*client);
  Result<LockedSnapshotsReply> reply = co_await trees_.locks().list(request);
  co_return reply;
}

// Metadata backups follow the default goal, and a recovery of locked snapshots needs them.
Task<Result<SetDefaultGoalReply>> ControlService::set_default_goal(SetDefaultGoalRequest request, RpcRequest rpc) {
  const ClusterRecord cluster = core_.machine().cluster();
  const uint8_t kept = std::min(cluster.default_min_copies, request.copies);
  const SetDefaultGoal wanted{.copies = request.copies,
                              .min_copies = request.min_copies != 0 ? request.min_copies : kept};
  Result<void> able;
  if (wanted.copies < cluster.default_goal.copies() || wanted.min_copies < cluster.default_min_copies)
    able = trees_.locks().check_may_endanger(*rpc.connection, "lowering the default goal");
  if (!able) co_return able.error();
  const Result<ReplyBody> done = co_await core_.propose(wanted);
  if (!done) co_return done.error();
  co_return SetDefaultGoalReply{.min_copies = wanted.min_copies};
}

Task<Result<RevokeReply>> ControlService::revoke(RevokeRequest request, RpcRequest rpc) {
  RevokeReply reply;
  if (!request.name.empty()) {
    Result<void> able;
    if (certificates_.may_belong_to_server(request.name))
      able = trees_.locks().check_may_endanger(*rpc.connection, "revoking a name that a server may use");
    if (!able) co_return able.error();
    // The issuer's clock may be ahead.
    const int64_t before_ns = std::max(core_.world().clock().wall().ns, certificates_.last_issued(request.name).ns + 1);
    const RevokedName revoked{.name = request.name, .before_ns = static_cast<uint64_t>(before_ns)};
    Result<ReplyBody> done = co_await core_.propose(RevokeName{revoked});
    if (done.failed_with(ErrorCode::kNoSpace))
      co_return Error(ErrorCode::kNoSpace, "the list of revoked names is full: create a new certificate authority");
    if (!done) co_return done.error();
    log_warning("master.revoked", "name={}", quoted(request.name));
    if (revoked_) revoked_();
    reply.sessions = co_await sessions_.end_all_of(request.name);
    // A mount may have opened another session before its connection was closed. Limit the attempts, because a
    // certificate that is newer by this master's clock is not revoked.
    TaskGroup pauses(core_.world().executor(), core_.world().clock());
    uint32_t more = reply.sessions;
    for (int looks = 0; more > 0 && looks < kLooksMax; ++looks) {
      Result<void> slept = co_await pauses.sleep_for(kBeforeLookingAgain);
      if (!slept) break;
      more = co_await sessions_.end_all_of(request.name);
    }
  }
  reply.revoked = core_.machine().cluster().revoked;
  co_return reply;
}

// One log entry sets both the drain and the maintenance of a server, so a request must see the result of the previous
// one. Requests about a disk only go to its chunkserver, which may be slow.
Task<Result<CareForServerReply>> ControlService::care_for_server(CareForServerRequest request) {
  Semaphore::Permit turn;
  if (request.folder.empty()) {
    Semaphore::Permit locked = co_await server_care_.lock();
    turn = std::move(locked);
  }
  Result<CareForServerReply> reply = co_await chunks_.care_for_server(std::move(request));
  co_return reply;
}

Task<Result<StatusReply>> ControlService::status(StatusRequest request) {
  Machine& machine = core_.machine();
  CounterRecord counters = machine.counters();
  ClusterRecord cluster = machine.cluster();
  std::vector<MirrorStatus> mirrors = co_await warnings_.read_trees();
  StatusReply reply;
  reply.leftover_states = co_await trees_.mirrors().leftover_states();
  reply.cluster = core_.cluster();
  reply.program = program_;
  reply.term = core_.term();
  reply.log_time_ms = core_.log_time_ms();
  reply.inodes = counters.inodes;
  reply.applied_index = machine.applied_index();
  reply.default_goal = cluster.default_goal;
  reply.exports = cluster.exports ? static_cast<uint32_t>(cluster.exports->size()) : 0;
  reply.restricted = cluster.exports && std::ranges::none_of(*cluster.exports, is_open_to_all);
  reply.health = chunks_.overview().health();
  reply.reachable = chunks_.overview().reachable();
  reply.servers = chunks_.overview().servers();
  reply.repair = chunks_.overview().repair_status();
  reply.survival = chunks_.overview().survival(request.without);
  reply.cold = chunks_.overview().cold(request.cold_label);
  reply.full_in_ms = static_cast<uint64_t>(chunks_.overview().full_in().value_or(Duration()) / 1ms);
  reply.format = finalizer_.status();
  reply.data = count_cluster_data(machine);
  reply.backup_trouble = chunks_.backup_trouble();
  if (const std::optional<Duration> age = chunks_.overview().backup_age())
    reply.backup_age_ms = std::max<uint64_t>(static_cast<uint64_t>(*age / 1ms), 1);
  add_sessions(reply, request);
  add_silent_mounts(reply);
  reply.mirrors = std::move(mirrors);
  certificates_.add_to(reply);
  std::vector<Warning> warnings = warnings_.warnings();
  if (reply.certificates && !request.judges_certificates)
    std::ranges::move(certificate_warnings(*reply.certificates, core_.world().clock().wall()),
                      std::back_inserter(warnings));
  set_warnings(reply, std::move(warnings));
  co_return reply;
}

void ControlService::add_sessions(StatusReply& reply, const StatusRequest& request) const {
  size_t bytes = 0;
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (entry.session.ended) continue;
    ++reply.sessions_total;
    if (entry.id <= request.sessions_after || reply.more_sessions) continue;
    bytes += kSessionBytes + entry.session.host.size() + entry.session.mountpoint.size() + entry.session.program.size();
    bool page_is_full = request.sessions_max != 0 && reply.sessions.size() >= request.sessions_max;
    if (page_is_full || bytes > kSessionsBytesMax) {
      reply.more_sessions = true;
      continue;
    }
    const SessionStatus& session = reply.sessions.emplace_back(status_of(entry.id, entry.session));
    bytes += session.restarts.reason.size() + 2 * session.restarts.program.size() + session.domain.size();
  }
}

SessionStatus ControlService::status_of(SessionId id, const SessionRecord& record) const {
  SessionStatus session;
  session.session = id;
  session.host = record.host;
  session.mountpoint = record.mountpoint;
  session.restarts = sessions_.restarts().of(id);
  session.program = session.restarts.program.empty() ? record.program : session.restarts.program;
  session.domain = sessions_.domain_of(id);
  session.idle_ms = core_.log_time_ms() - std::min(core_.log_time_ms(), record.renewed_ms);
  session.open_files = open_files_.count(id);
  session.shared_leases = leases_.shared_of(id);
  session.exclusive_leases = leases_.exclusive_of(id);
  session.unanswered_recalls = leases_.pending_of(id);
  session.lapsed = record.lapsed;
  return session;
}

void ControlService::add_silent_mounts(StatusReply& reply) const {
  reply.silent_total = lapses_.silent().size();
  for (const SessionId id : lapses_.silent()) {
    const Result<SessionRecord> record = core_.machine().session(id);
    if (record) reply.silent_mounts.push_back(status_of(id, *record));
    if (reply.silent_mounts.size() == kSilentListedMax) break;
  }
  if (reply.silent_mounts.empty()) return;
  for (const InodeId inode : core_.machine().locked_inodes(InodeId(), kLockedCountedMax)) {
    const InodeLocks locks = core_.machine().locks(inode);
    for (SessionStatus& mount : reply.silent_mounts)
      mount.locked_files += leases_.exclusive_holder(inode) != mount.session &&
                            std::ranges::count(locks.all(), mount.session, &FileLock::session) > 0;
  }
}

Task<Result<void>> ControlService::may_see(InodeId inode, const RpcRequest& rpc) {
  ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  if (!client) co_return Result<void>();
  if (!inode) co_return needs_all_rights(*client);
  std::vector<Want> wants{{.inode = inode}};
  Result<void> allowed = co_await rights_.allow(std::move(client), {}, std::move(wants));
  co_return allowed;
}

Task<Result<InfoReply>> ControlService::info(InfoRequest request, RpcRequest rpc) {
  Result<void> allowed = co_await may_see(request.inode, rpc);
  if (!allowed) co_return allowed.error();
  auto ask_attributes = [inode = request.inode](Machine& machine, ReadMode mode) { return machine.inode(inode, mode); };
  Result<InodeRecord> record = co_await core_.read(ask_attributes);
  if (!record) co_return record.error();
  uint32_t count = std::clamp<uint32_t>(request.count, 1, kInfoChunksMax);
  auto ask = [inode = request.inode, first = request.first_index, count](Machine& machine, ReadMode mode) {
    return machine.layout(inode, first, count, mode);
  };
  Result<std::vector<FileChunk>> chunks = co_await core_.read(ask);
  if (!chunks) co_return chunks.error();
  InfoReply reply;
  reply.attributes = record->attributes;
  reply.chunks_total = record->chunk_count;
  reply.label = chunks_.overview().label_of_goal(record->attributes.goal);
  reply.cold_goal = record->cold_goal;
  reply.cold_label = chunks_.overview().label_of_goal(record->cold_goal);
  const auto any_snapshot = [](const RecordReader& records) -> Result<bool> { return !records.snapshots.empty(); };
  reply.snapshots_exist = core_.machine().read(ReadMode::kMemoryOnly, any_snapshot).value_or(true);
  for (FileChunk& chunk : *chunks) {
    const std::optional<ColdForm> form = cold_form(chunk.chunk);
    reply.chunks.push_back({.index = chunk.index,
                            .chunk = chunk.id,
                            .version = chunk.chunk.version,
                            .state = chunk.chunk.state,
                            .length = chunk.chunk.length,
                            .replicas = chunks_.overview().replicas(chunk.chunk),
                            .places = chunk.chunk.refs,
                            .code = chunk.chunk.is_coded() ? chunk.chunk.parts.value().code : uint8_t{0},
                            .cold = form ? std::string(to_string(*form)) : ""});
  }
  co_return reply;
}

}  // namespace cairn
