#include "master/service/certificate_watch.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "common/base/units.h"
#include "common/examine/certificate_expiry.h"

namespace cairn {

namespace {

// These limit the status, and the series in Prometheus.
constexpr size_t kCertificateUsesMax = 200;
constexpr size_t kCertificateHoldersBytesMax = 32 * kKiB;
constexpr Duration kLookAtMountsEvery = kJustBeforeExpiry / 3;

std::string host_of_address(const std::string& text) {
  const Result<Address> address = parse_address(text);
  return address ? address->host_or_path : text;
}

}  // namespace

void CertificateWatch::heard(ServerId server, const RpcConnection& connection) {
  std::optional<CertificateTerm> certificate = connection.certificate();
  if (certificate && (chunkservers_.contains(server) || core_.machine().server(server)))
    chunkservers_[server] = std::move(*certificate);
}

std::map<SessionId, CertificateTerm> CertificateWatch::of_sessions() const {
  std::unordered_map<uint64_t, const RpcConnection*> connections;
  for (const RpcConnection* connection : server_.connections())
    connections[connection->id()] = connection;
  std::map<SessionId, CertificateTerm> found;
  for (const auto& [session, owner] : sessions_.owners()) {
    const auto connection = connections.find(owner.connection);
    if (connection == connections.end()) continue;
    if (std::optional<CertificateTerm> certificate = connection->second->certificate())
      found[session] = std::move(*certificate);
  }
  return found;
}

std::vector<CertificateUse> CertificateWatch::of_connected_mounts() const {
  std::vector<CertificateUse> uses;
  for (const auto& [session, certificate] : of_sessions()) {
    const Result<SessionRecord> record = core_.machine().session(session);
    if (record && !record->mountpoint.empty())
      uses.push_back(use_of("mount " + record->host + ":" + record->mountpoint, certificate));
  }
  return uses;
}

void CertificateWatch::look_at_mounts() {
  Clock& clock = core_.world().clock();
  if (clock.now() < next_look_) return;
  next_look_ = clock.now() + kLookAtMountsEvery;
  expired_mounts_.look(of_connected_mounts(), clock.wall());
}

// A connection comes from a random port, so only its host can identify a member.
std::string CertificateWatch::master_at(const std::string& peer) const {
  const std::string host = host_of_address(peer);
  std::vector<std::string> there;
  for (const GroupMember& member : core_.log().members()) {
    if (host_of_address(member.address) == host) there.push_back(short_address(member.address));
  }
  return there.size() == 1 ? "master " + there.front() : "a master on " + host;
}

ExpiringCertificates CertificateWatch::expiring(const std::vector<ServerStatus>& servers) const {
  ExpiringCertificates found{.warn_before_ms = static_cast<uint64_t>(warn_before_ / 1ms)};
  const std::optional<CertificateTerm> own = core_.world().transport().certificate();
  if (!own) return found;
  const WallTime now = core_.world().clock().wall();
  for (const GroupMember& member : core_.log().members()) {
    if (member.master == core_.log().status().master)
      add_if_expiring(found, use_of("master " + short_address(member.address), *own), now);
  }
  std::set<std::pair<std::string, WallTime>> masters;  // one may have several connections
  for (const RpcConnection* connection : server_.connections()) {
    const auto certificate = connection->role() == PeerRole::kMaster ? connection->certificate() : std::nullopt;
    if (!certificate) continue;
    std::string holder = master_at(connection->peer());
    if (masters.emplace(holder, certificate->expires).second)
      add_if_expiring(found, use_of(std::move(holder), *certificate), now);
  }
  for (const ServerStatus& server : servers) {
    const auto known = chunkservers_.find(server.server);
    if (known != chunkservers_.end())
      add_if_expiring(found, use_of("chunkserver " + short_address(server.address), known->second), now);
  }
  const auto urgency = [](const CertificateUse& use) { return std::pair(end_of(use), std::string_view(use.holder)); };
  std::ranges::sort(found.uses, {}, urgency);
  const auto of_servers = std::ssize(found.uses);
  for (CertificateUse& use : expired_mounts_.add_to(of_connected_mounts()))
    add_if_expiring(found, std::move(use), now);
  std::ranges::sort(found.uses.begin() + of_servers, found.uses.end(), {}, urgency);
  size_t listed = 0;
  for (size_t bytes = 0;
       listed < std::min(found.uses.size(), kCertificateUsesMax) && bytes < kCertificateHoldersBytesMax;)
    bytes += found.uses[listed++].holder.size();
  found.omitted = found.uses.size() - listed;
  found.uses.resize(listed);
  return found;
}

WallTime CertificateWatch::last_issued(const std::string& name) const {
  WallTime last{};
  for (const RpcConnection* connection : server_.connections()) {
    const std::optional<CertificateTerm> certificate = connection->certificate();
    if (certificate && certificate->identity.name == name) last = std::max(last, certificate->issued);
  }
  return last;
}

bool CertificateWatch::may_belong_to_server(const std::string& name) const {
  constexpr uint64_t kMasterAwayMs = 1000;
  const auto is_it = [&name](const std::optional<CertificateTerm>& certificate) {
    return certificate && certificate->identity.name == name &&
           (certificate->identity.role == PeerRole::kMaster || certificate->identity.role == PeerRole::kChunkserver);
  };
  const auto may_be_it = [&](const ServerEntry& entry) {
    const auto known = chunkservers_.find(entry.id);
    return known == chunkservers_.end() || is_it(known->second);
  };
  const auto is_away = [](const GroupMember& member) { return member.silent_ms > kMasterAwayMs; };
  if (std::ranges::any_of(core_.log().members(), is_away)) return true;
  return is_it(core_.world().transport().certificate()) || std::ranges::any_of(core_.machine().servers(), may_be_it) ||
         std::ranges::any_of(server_.connections(),
                             [&](const RpcConnection* one) { return is_it(one->certificate()); });
}

void CertificateWatch::add_to(StatusReply& reply) const {
  const std::map<SessionId, CertificateTerm> sessions = of_sessions();
  for (SessionStatus& session : reply.sessions) {
    const auto known = sessions.find(session.session);
    if (known != sessions.end()) session.certificate_expires = end_of(use_of({}, known->second)).ns;
  }
  reply.certificates = expiring(reply.servers);
}

void update_certificate_metrics(Metrics& metrics, const std::optional<ExpiringCertificates>& expiring) {
  metrics
      .gauge("cairn_cluster_certificates_expiring",
             "Servers and mounts whose certificate, or its CA, expires within master.certificate_warning")
      .set(expiring ? static_cast<double>(expiring->uses.size() + expiring->omitted)
                    : std::numeric_limits<double>::quiet_NaN());
  metrics.remove_gauges("cairn_cluster_certificate_expires_timestamp_seconds");
  if (!expiring) return;
  for (const CertificateUse& use : expiring->uses) {
    metrics
        .gauge("cairn_cluster_certificate_expires_timestamp_seconds",
               "When a certificate that expires soon stops working, in seconds since 1970",
               {{"certificate", use.role + "/" + use.name}, {"holder", use.holder}})
        .set(static_cast<double>(end_of(use).ns) / 1e9);
  }
}

}  // namespace cairn
