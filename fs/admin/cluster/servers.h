// Lists, drains, maintains and removes chunkservers.
#pragma once

#include <string>
#include <vector>

#include "fs/admin/cluster/masters.h"

namespace cairn {

// With their disks. `only`: zero for all.
Task<Result<std::vector<ServerStatus>>> list_servers(RealWorld& world, Cluster cluster, ServerId only);
// Finds a chunkserver by its address or the first digits of its id. Otherwise kInvalid.
Result<ServerId> choose_server(const std::vector<ServerStatus>& servers, const std::string& name);

struct ServerChange {
  ServerCare care;
  uint64_t for_ms = 0;  // of a maintenance; 0 ends it
  std::string folder;   // the data directory of a drain; empty: all
};
Task<Result<CareForServerReply>> care_for_server(RealWorld& world, Cluster cluster, ServerId server,
                                                 ServerChange change);
// kNotEmpty if chunks have no other replica, unless `force`.
Task<Result<RemoveServerReply>> remove_server(RealWorld& world, Cluster cluster, ServerId server, bool force);
Task<Result<void>> set_balancing(RealWorld& world, Cluster cluster, bool on);

}  // namespace cairn
