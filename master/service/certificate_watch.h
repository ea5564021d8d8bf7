// CertificateWatch knows when the certificates of all masters, chunkservers and mounts end. They all connect to the
// leader, which sees their certificates in the handshake, and they connect again when they have loaded a new one. So
// they need not report anything, and their version does not matter.
//
// Loop thread only. Lives for one term.
#pragma once

#include <map>
#include <unordered_map>
#include <vector>

#include "common/base/metrics.h"
#include "common/rpc/rpc.h"
#include "master/core/core.h"
#include "master/service/expired_mounts.h"
#include "master/sessions/sessions.h"

namespace cairn {

class CertificateWatch {
 public:
  CertificateWatch(MasterCore& core, const Sessions& sessions, const RpcServer& server, Duration warn_before)
      : core_(core), sessions_(sessions), server_(server), warn_before_(warn_before) {}
  // For each heartbeat. The certificate is remembered, because its end may be the reason why a chunkserver is down.
  void heard(ServerId server, const RpcConnection& connection);
  // Call it every few seconds while this master leads, so that it notices mounts whose certificates expire.
  void look_at_mounts();

  // `servers`: the cluster's chunkservers. The size of the result is limited.
  ExpiringCertificates expiring(const std::vector<ServerStatus>& servers) const;
  // The latest time of issue among the connected certificates with this name; 0 if there is none.
  WallTime last_issued(const std::string& name) const;
  // Whether a master or chunkserver has used a certificate with this name in this term, or the name of one is
  // unknown.
  bool may_belong_to_server(const std::string& name) const;
  // Adds the certificates to a reply that has its chunkservers and sessions.
  void add_to(StatusReply& reply) const;

 private:
  std::map<SessionId, CertificateTerm> of_sessions() const;
  std::vector<CertificateUse> of_connected_mounts() const;
  std::string master_at(const std::string& peer) const;

  MasterCore& core_;
  const Sessions& sessions_;
  const RpcServer& server_;
  const Duration warn_before_;
  std::unordered_map<ServerId, CertificateTerm> chunkservers_;
  ExpiredMounts expired_mounts_;
  TimePoint next_look_{};
};

// `expiring`: none if this master does not lead.
void update_certificate_metrics(Metrics& metrics, const std::optional<ExpiringCertificates>& expiring);

}  // namespace cairn
