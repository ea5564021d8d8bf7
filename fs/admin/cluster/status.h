// The health of a cluster: masters, chunkservers, free space, chunks, and mounts.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/proto/warnings.h"
#include "fs/admin/cluster/master_group.h"

namespace cairn {

inline constexpr uint32_t kSessionsShown = 50;

struct ClusterStatus {
  Result<StatusReply> leader;  // an error if no master leads
  SeenGroup group;
  // About the masters, then those of the leader, then about certificates. Empty: healthy.
  std::vector<Warning> warnings;
  ExpiringCertificates certificates;  // those that the leader reports, and this command's
};
// With all sessions, or only the first kSessionsShown.
Task<ClusterStatus> cluster_status(RealWorld& world, std::vector<Address> masters, bool all_sessions);

// What the data survives now, as if the chunkservers `without` were down. An error makes it not known.
Task<Survival> ask_survival(RealWorld& world, std::vector<Address> masters, std::vector<ServerId> without);

}  // namespace cairn
