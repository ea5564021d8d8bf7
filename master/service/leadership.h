// Leadership creates the leader's services when a term begins, destroys them when it ends, and passes requests to them
// in between (docs/decisions/040-terms.md). Their tables, jobs and requests are destroyed with them, as in a crash. So
// their code runs only within its own term, and never needs to check for its end.
//
// Loop thread only. Before destroying it, call end_term(), stop the RpcServer, and await stop().
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/rpc/rpc.h"
#include "master/chunks/overview.h"
#include "master/chunks/servers/server_connections.h"
#include "master/core/core.h"
#include "master/service/master_server.h"

namespace cairn {

class Leadership {
 public:
  // `on_revoked`: see ControlService. `settings` must outlive this object.
  Leadership(MasterCore& core, const MasterSettings& settings, std::function<void()> on_revoked);
  ~Leadership();
  // Call this before the first term. Outside of a term, these requests fail with kNotLeader.
  void add_handlers(RpcServer& server);
  // For RpcServerOptions::run_audited. Records the request as an event if it succeeds, before its answer is sent.
  Task<Result<RpcMessage>> run_audited(std::string name, RpcHandler handler, RpcRequest request);

  // The state must include everything that earlier leaders have acknowledged.
  void begin_term();
  // Does not wait. Requests under way fail with kNotLeader; an administrator's change fails with kUnavailable, so that
  // the log records its unknown outcome. The term's own code must not call this.
  void end_term();
  // Closes the connections to the chunkservers, and waits for the work that terms have left on pools.
  Task<void> stop();

  // Null outside of a term. Valid until the caller suspends.
  const Overview* overview() const;
  // No value outside of a term.
  std::optional<ExpiringCertificates> expiring_certificates() const;
  // See WarningWatch. Empty outside of a term.
  std::vector<Warning> warnings() const;
  // See CertificateWatch. Does nothing outside of a term.
  void look_at_mounts();

 private:
  struct Leader;
  Task<Result<RpcMessage>> answer(RpcRequest request);

  MasterCore& core_;
  const MasterSettings& settings_;
  const std::function<void()> on_revoked_;
  const RpcServer* server_ = nullptr;
  ServerConnections connections_;
  std::unique_ptr<Leader> leader_;  // null outside of a term
};

}  // namespace cairn
