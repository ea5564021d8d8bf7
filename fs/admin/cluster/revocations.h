// Shuts out mounts, commands and servers by the name in their certificates.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "fs/admin/cluster/masters.h"

namespace cairn {

struct Revocation {
  WallTime before;        // certificates that were issued earlier are revoked
  uint64_t sessions = 0;  // disconnected mounts
};
Task<Result<Revocation>> revoke_certificates(RealWorld& world, Cluster cluster, std::string name);
Task<Result<std::vector<RevokedName>>> list_revoked(RealWorld& world, Cluster cluster);
WallTime revoked_before(const RevokedName& revoked);

struct ClockBehind {
  Duration by;
  WallTime good_from;  // certificates that this machine issues earlier are also revoked
};
// The times in certificates are whole seconds, so a certificate issued in the second of the revocation is revoked, too.
// Waits until new certificates of this machine are valid. Does not wait if its clock is far behind, and returns how
// far.
Task<std::optional<ClockBehind>> wait_for_next_second(World& world, WallTime revoked);

}  // namespace cairn
