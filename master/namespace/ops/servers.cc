// Chunkservers in the log. Whether one is up is not in the log: only the leader knows.
#include <algorithm>

#include "master/namespace/census/census.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {

Reply apply_command(Transaction& tx, const RegisterServer& server) {
  if (!server.server || server.address.empty()) return ErrorCode::kInvalid;
  RegisterServerResult result;
  std::optional<ServerRecord> known = tx.server(server.server);
  ServerRecord record = known.value_or(ServerRecord{});
  result.is_new = !known;
  result.rebooted = known && known->boot_id != server.boot_id;
  result.restarted = known && known->incarnation != server.incarnation;
  if (result.rebooted) ++record.boots;
  if (result.is_new) ++tx.counters().servers;
  record.address = server.address;
  record.domain = server.domain;
  record.program = server.program;
  record.host = server.host;
  record.boot_id = server.boot_id;
  record.incarnation = server.incarnation;
  record.registered_ms = tx.counters().log_time_ms;
  tx.put(keys::server(server.server), encode(record));
  add_to_census(tx, server.server, record);
  return ReplyBody{result};
}

Reply apply_command(Transaction& tx, const RemoveServer& server) {
  if (!tx.server(server.server)) return ErrorCode::kNotFound;
  if (tx.has_prefix(keys::prefix(keys::Kind::kServerChunk, server.server.value))) return ErrorCode::kNotEmpty;
  return apply_command(tx, DropServer{server.server});
}

Reply apply_command(Transaction& tx, const SetServerCare& care) {
  std::optional<ServerRecord> record = tx.server(care.server);
  if (!record) return ErrorCode::kNotFound;
  record->draining = care.draining;
  record->maintenance_until_ms = care.maintenance_until_ms;
  tx.put(keys::server(care.server), encode(*record));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const SetBalancing& balancing) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster) return ErrorCode::kInvalid;
  cluster->balance_off = balancing.off;
  tx.put(keys::cluster(), encode(*cluster));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const NameLabel& name) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || name.label.empty()) return ErrorCode::kInvalid;
  if (std::ranges::find(cluster->labels, name.label) != cluster->labels.end()) return ReplyBody{EmptyReply{}};
  if (cluster->labels.size() == kLabelsMax) return ErrorCode::kNoSpace;
  cluster->labels.push_back(name.label);
  tx.put(keys::cluster(), encode(*cluster));
  return ReplyBody{EmptyReply{}};
}

static constexpr size_t kPeerNameMax = 64;  // the limit in certificates (common/tls/certificate.h)

Reply apply_command(Transaction& tx, const RevokeName& revoke) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (!cluster || revoke.revoked.name.empty() || revoke.revoked.name.size() > kPeerNameMax) return ErrorCode::kInvalid;
  auto known = std::ranges::find(cluster->revoked, revoke.revoked.name, &RevokedName::name);
  if (known != cluster->revoked.end()) {
    known->before_ns = std::max(known->before_ns, revoke.revoked.before_ns);
  } else if (cluster->revoked.size() == kRevokedMax) {
    return ErrorCode::kNoSpace;
  } else {
    cluster->revoked.push_back(revoke.revoked);
  }
  ++cluster->revocations;
  tx.put(keys::cluster(), encode(*cluster));
  return ReplyBody{EmptyReply{}};
}

Reply apply_command(Transaction& tx, const DropServer& server) {
  if (!tx.server(server.server)) return ErrorCode::kNotFound;
  tx.erase(keys::server(server.server));
  --tx.counters().servers;
  push_work(tx, {.kind = WorkRecord::Kind::kForgetServer, .server = server.server});
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
