#include "fs/admin/cluster/health.h"

#include <algorithm>
#include <fmt/core.h>

#include "fs/admin/cluster/survival_text.h"

namespace cairn {

namespace {

std::string advice_for(const ClusterStatus& status) {
  const auto is_down = [](const ServerStatus& server) { return state_name(server) == "down"; };
  const auto down = std::ranges::count_if(status.leader->servers, is_down);
  if (down == 1) return "Start the chunkserver that is down, or remove it if it is lost.";
  if (down > 1) return fmt::format("Start the {} chunkservers that are down.", down);
  if (status.group.voters_there() < status.group.voters())
    return "Start or repair the masters that do not work; the warnings name them.";
  if (status.leader->repair.running > 0) return "Wait: the chunkservers are restoring the missing copies.";
  return "See the warnings.";
}

}  // namespace

Health health_of(const ClusterStatus& status) {
  if (status.group.no_access) {
    return {.level = "unknown",
            .summary = "This program has no access to the cluster, so the cluster's health is not known.",
            .advice = status.group.no_access->context};
  }
  if (!status.leader && status.group.has_unreached_leader()) {
    return {.level = "down",
            .summary = "The leading master does not answer this machine. Others may still reach it.",
            .advice = "Check the network from this machine to the masters."};
  }
  if (!status.leader) {
    return {.level = "down",
            .summary = "No master leads, so programs that use the cluster have to wait.",
            .advice = "Start the masters that do not answer, and check the network between them."};
  }
  if (status.warnings.empty()) {
    const bool known = survival_of(status.leader).known;
    return {.level = "healthy",
            .summary = known ? "The cluster is healthy." : "The cluster is healthy, as far as is known.",
            .advice = ""};
  }
  const ChunkHealth& chunks = status.leader->reachable;
  Health health{.level = "critical", .summary = "", .advice = advice_for(status)};
  const std::optional<Survival>& survival = status.leader->survival;
  if (chunks.lost > 0 || (survival && survival->known && !survival->losses.readable)) {
    health.summary = "Some data cannot be read.";
  } else if (const MasterStatusReply* leader = status.group.leading(); leader && leader->stalled) {
    health.summary = "The leading master applies no changes, so programs that use the cluster have to wait.";
  } else if (chunks.counting || (survival && !survival->known)) {
    if (chunks.at_risk == 0) health.level = "warning";
    health.summary = "The cluster needs attention. It is not known yet whether all data can be read.";
  } else if (chunks.at_risk > 0) {
    health.summary = "All data can be read, but some has only one copy left.";
  } else {
    health.level = "warning";
    health.summary = "All data can be read, but the cluster needs attention.";
  }
  if (std::ranges::any_of(status.warnings, is_critical)) health.level = "critical";
  return health;
}

std::string_view state_name(const ServerStatus& server) {
  if (server.maintenance_ms > 0) return "maintenance";
  if (!server.alive) return "down";
  if (server.draining) return server.chunks_left > 0 ? "draining" : "emptied";
  return server.space.stores_failed > 0 ? "disk_failed" : "up";
}

RawSpace raw_space_of(const StatusReply& status) {
  RawSpace space;
  for (const ServerStatus& server : status.servers) {
    if (!server.alive) continue;
    space.saved_bytes += server.space.saved_bytes;
    space.total_bytes += server.space.total_bytes;
    space.free_bytes += std::min(server.space.free_bytes, server.space.total_bytes);
  }
  return space;
}

std::optional<uint64_t> repair_left_ms(const RepairStatus& repair) {
  const uint64_t left = repair.last_copies + repair.under_goal + repair.misplaced + repair.running;
  if (left == 0 || repair.chunks_per_minute == 0) return std::nullopt;
  return left * 60'000 / repair.chunks_per_minute;
}

}  // namespace cairn
