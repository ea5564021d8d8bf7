#include "master/chunks/servers/refused_servers.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/part_id.h"

namespace cairn {

namespace {
constexpr const char* kRemedy =
    "has files that the masters do not know, because they began empty or with old metadata: stop the masters, and "
    "restore the metadata (recovery.md, \"When masters are lost\")";
}  // namespace

Result<void> RefusedServers::check(ServerId server, uint64_t incarnation) {
  auto found = servers_.find(server);
  if (found == servers_.end()) return {};
  if (found->second.incarnation != incarnation) {
    servers_.erase(found);
    return {};
  }
  return Error(ErrorCode::kWrongCluster, "chunkserver " + to_string(server) + " " + kRemedy);
}

Result<void> RefusedServers::check_chunks(ServerId server, const std::vector<ReplicaStatus>& chunks) {
  // The masters create a chunk before any chunkserver gets it.
  const ChunkId next{room_.core.machine().counters().next_chunk};
  const auto newer =
      std::ranges::find_if(chunks, [next](const ReplicaStatus& one) { return whole_of(one.chunk) >= next; });
  return newer == chunks.end() ? Result<void>() : refuse(server, newer->chunk);
}

Result<void> RefusedServers::refuse(ServerId server, ChunkId unknown) {
  if (room_.core.machine().restore()) return {};
  const LiveServer* known = room_.servers.find(server);
  const uint64_t incarnation = known ? known->incarnation : 0;
  servers_[server] = {.incarnation = incarnation, .address = known ? known->address : to_string(server)};
  log_error("master.server_refused", "server={} address={} chunk={}", server, servers_[server].address, unknown);
  room_.servers.forget(server);
  return check(server, incarnation);
}

void RefusedServers::add_warnings(std::vector<std::string>& warnings) const {
  for (const auto& [server, refused] : servers_)
    warnings.push_back("chunkserver " + refused.address + " is refused: it " + kRemedy);
}

}  // namespace cairn
