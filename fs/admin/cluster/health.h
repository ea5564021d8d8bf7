// Judges the status of a cluster in a few words. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "fs/admin/cluster/status.h"

namespace cairn {

struct Health {
  std::string level;    // "healthy", "warning", "critical", "down": no master leads, or "unknown": no access
  std::string summary;  // one sentence
  std::string advice;   // what to do first; may be empty
};
Health health_of(const ClusterStatus& status);

// "up", "down", "maintenance", "draining", "emptied", or "disk_failed".
std::string_view state_name(const ServerStatus& server);
// Of the disks of the chunkservers that are up, so each replica counts.
struct RawSpace {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t saved_bytes = 0;  // by compression
};
RawSpace raw_space_of(const StatusReply& status);
// None if nothing is being copied.
std::optional<uint64_t> repair_left_ms(const RepairStatus& repair);

}  // namespace cairn
