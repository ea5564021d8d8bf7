// Callers: which roles may call a method. The role is in the caller's certificate (common/runtime/peer_identity.h).
// Connections without certificates (Unix sockets, and TCP without TLS) may call every method.
#pragma once

#include <cstdint>

namespace cairn {

enum class Callers : uint8_t {
  kAnybody,  // every program of the cluster
  kClients,  // mounts, and all commands
  kAdmins,   // commands that change the cluster; with a master's certificate, locked snapshots do not restrict them
  kChunkservers,
  kMasters,
  kGroup,  // masters and administrators
};

}  // namespace cairn
