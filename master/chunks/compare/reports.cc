#include "master/chunks/compare/reports.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/log.h"
#include "master/chunks/compare/unreadable.h"

namespace cairn {

namespace {
// Whether the request is from a clone with its original's configuration. The two would replace each other's
// registration without end.
Task<bool> is_address_taken(ChunkRoom* room, const RegisterServerRequest* request) {
  const LiveServer* known = room->servers.find(request->server);
  if (!known || known->address != request->address || known->incarnation == request->incarnation) co_return false;
  if (one_machine(known->place, Domain(request->domain, request->boot_id))) co_return false;
  if (!room->servers.sends_heartbeats(*known) || !known->client->connected()) co_return false;
  const StatChunksRequest question{.header = room->header(request->server), .chunks = {}};
  const auto answer = co_await typed_call(*known->client, question, {.deadline = room->now() + 500ms});
  co_return answer.has_value() && answer->reply.incarnation != request->incarnation;
}
}  // namespace

// A disk that was moved from a server with several disks still has that server's id. A server that only restarted at a
// new address sends no more heartbeats from the old one.
Task<std::optional<std::string>> Reports::lives_elsewhere(ServerId server, std::string address) {
  const auto elsewhere = [&]() -> const LiveServer* {
    const LiveServer* known = room_.servers.find(server);
    return known && known->address != address && room_.servers.sends_heartbeats(*known) ? known : nullptr;
  };
  const LiveServer* known = elsewhere();
  if (!known) co_return std::nullopt;
  const TimePoint heard = known->beat;
  const Duration beat = std::chrono::milliseconds(room_.options.heartbeat_ms);
  (void)co_await tasks_.sleep_for(beat + beat / 2);
  known = elsewhere();
  if (!known || known->beat <= heard) co_return std::nullopt;
  co_return known->address;
}

uint64_t Reports::hash_of(ServerId server) const {
  const Machine& machine = room_.core.machine();
  const Result<ServerRecord> record = machine.server(server);
  if (!record) return 0;
  const ClusterRecord cluster = machine.cluster();
  uint64_t proof = server.value;
  for (uint64_t part : {record->incarnation, record->registered_ms, uint64_t{record->boots}, cluster.version_floor,
                        uint64_t{cluster.restore.has_value()}}) {
    proof = (proof ^ part) * 0xBF58476D1CE4E5B9ull;
    proof ^= proof >> 29;
  }
  return std::max<uint64_t>(proof, 1);
}

// It includes the log time of the state, which only a master with lost entries has not reached.
uint64_t Reports::proof_of(ServerId server) const {
  return hash_of(server) ^ room_.core.machine().counters().log_time_ms;
}

bool Reports::is_valid_proof(ServerId server, uint64_t proof) const {
  const uint64_t hash = hash_of(server);
  return proof != 0 && hash != 0 && (proof ^ hash) <= room_.core.machine().counters().log_time_ms;
}

Task<Result<RegisterServerResult>> Reports::record(RegisterServer command, bool proven) {
  const Result<ServerRecord> known = room_.core.machine().server(command.server);
  const auto fields = [](const auto& of) {
    return std::tie(of.address, of.domain, of.program, of.boot_id, of.incarnation, of.host);
  };
  if (proven && known && fields(*known) == fields(command)) {
    const Result<void> leads = co_await room_.core.log().read_barrier();
    if (!leads) co_return leads.error();
    co_return RegisterServerResult{};
  }
  Result<RegisterServerResult> result = co_await room_.core.propose_for<RegisterServerResult>(std::move(command));
  co_return result;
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
  const bool taken = co_await is_address_taken(&room_, &request);
  if (taken) {
    co_return Error(ErrorCode::kBusy, "another machine with this chunkserver's id answers at " + request.address +
                                          ". If this one is a clone, stop it, or change its chunkserver.advertise");
  }
  RegisterServer command{.server = request.server,
                         .address = request.address,
                         .domain = request.domain,
                         .program = request.program,
                         .boot_id = request.boot_id,
                         .incarnation = request.incarnation,
                         .host = request.host};
  // A delayed copy of an earlier request must not restore a proof that this one voids.
  if (!registering_.insert(request.server).second)
    co_return Error(ErrorCode::kOverload, "chunkserver " + to_string(request.server) + " is already registering");
  const LiveServer* known = room_.servers.find(request.server);
  const bool doubted = room_.core.machine().restore() || (known != nullptr && known->ask_again);
  const bool proven = is_valid_proof(request.server, request.proof) && !doubted;
  Result<RegisterServerResult> result = co_await record(std::move(command), proven);
  registering_.erase(request.server);
  if (!result) co_return result.error();
  room_.servers.registered(request);
  comparisons_.begin(request.server, proven);
  if (result->is_new) room_.servers.find(request.server)->compared = TimePoint::min();  // it has confirmed no writes
  log_info("master.server_registered", "server={} address={} incarnation={} new={} rebooted={} proven={}",
           request.server, request.address, request.incarnation, result->is_new, result->rebooted, proven);
  came_();
  ClusterRecord record = room_.core.machine().cluster();
  co_return RegisterServerReply{.cluster = cluster,
                                .term = room_.core.term(),
                                .log_time_ms = room_.core.log_time_ms(),
                                .keys = std::move(record.keys),
                                .heartbeat_ms = room_.options.heartbeat_ms,
                                .revocations = record.revocations,
                                .revoked = std::move(record.revoked),
                                .lists_chunks = true,
                                .proof = proven ? proof_of(request.server) : 0};
}

Task<Result<HeartbeatReply>> Reports::heartbeat(HeartbeatRequest request) {
  ClusterRecord record = room_.core.machine().cluster();
  HeartbeatReply reply{.term = room_.core.term(),
                       .log_time_ms = room_.core.log_time_ms(),
                       .keys = std::move(record.keys),
                       .revocations = record.revocations};
  if (request.revocations != record.revocations) reply.revoked = std::move(record.revoked);
  LiveServer* server = room_.servers.find(request.server);
  // The server must register first if it has restarted, or only the records know it. So must one whose id a clone
  // has taken: both count the same starts.
  const bool is_elsewhere = server && !request.address.empty() && request.address != server->address;
  if (!server || server->incarnation != request.incarnation || is_elsewhere) {
    reply.register_again = true;
    co_return reply;
  }
  const bool has_lost_a_disk = request.space.stores_failed > server->space.stores_failed;
  if (server->ask_again || has_lost_a_disk) comparisons_.begin(request.server, false);
  if (server->proven) reply.proof = proof_of(request.server);
  bool was_silent = !room_.servers.alive(request.server);
  room_.servers.note_heartbeat(*server);
  if (was_silent && !server->unreachable) came_();
  server->space = room_.servers.share_of(request.server, request.space);
  room_.nearness.set_disks(request.server, request.space.disks);
  if (server->freed.reported(request.space)) {
    room_.need.freed(room_.now());
    room_.full.freed(request.server, room_.now());
  }
  server->copy_bytes_per_second = request.copy_bytes_per_second;
  server->disk_work = request.disk_work;
  if (request.has_clients)
    room_.clients_until = room_.now() + 2 * std::chrono::milliseconds(room_.options.heartbeat_ms);
  reply.has_clients = room_.has_clients();
  server->promised_bytes = 0;
  if (!request.bad_chunks.empty()) {
    log_warning("master.bad_chunks", "server={} count={}", request.server, request.bad_chunks.size());
    tasks_.spawn(mark_unreadable(&room_, request.server, std::move(request.bad_chunks)));
  }
  co_return reply;
}

}  // namespace cairn
