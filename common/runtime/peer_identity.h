// The identity that the other side of a connection has proved with a certificate from the cluster's CA (common/tls).
#pragma once

#include <cstdint>
#include <string>

#include "common/base/ids.h"
#include "common/runtime/clock.h"

namespace cairn {

enum class PeerRole : uint8_t {
  kMaster,
  kChunkserver,
  kClient,  // mounts, and commands that change nothing
  kAdmin,   // everything that a client may do, and commands that change the cluster
};

struct PeerIdentity {
  ClusterId cluster;
  PeerRole role = PeerRole::kClient;
  std::string name;  // "rack-3-7"; for logs
  bool operator==(const PeerIdentity&) const = default;
};

// How long a certificate that is in use can still be used.
struct CertificateTerm {
  PeerIdentity identity;
  WallTime issued;
  WallTime expires;
  WallTime authority_expires;  // the earliest end of the certificates that it depends on; zero: unknown
};

}  // namespace cairn
