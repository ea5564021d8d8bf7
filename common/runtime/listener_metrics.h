// The counter by which a server notices that more clients connect than its listeners can take.
#pragma once

#include "common/base/metrics.h"

namespace cairn {

inline Counter& dropped_connections(Metrics& metrics) {
  return metrics.counter("cairn_tls_dropped_connections_total",
                         "Connections that were closed before their handshake ended, because too many had arrived.");
}

}  // namespace cairn
