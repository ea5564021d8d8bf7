// The leader's part in rate limits: it tells mounts which ones apply (docs/decisions/042-rate-limits.md).
//
// Loop thread only.
#pragma once

#include <memory>

#include "common/rpc/rpc.h"
#include "master/access/client_rights.h"
#include "master/core/core.h"
#include "master/sessions/sessions.h"

namespace cairn {

// Whether any tree has a limit, or one of this client's exports.
bool has_rate_limits(const Machine& machine, const RpcConnection& connection);

Task<Result<RatesReply>> answer_rates(MasterCore* core, ClientRights* rights, RatesRequest request,
                                      std::shared_ptr<RpcConnection> connection);

}  // namespace cairn
