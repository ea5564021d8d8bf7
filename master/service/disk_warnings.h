// Warnings for administrators about the chunkservers' disks. There are few lines even with many chunkservers. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// Lists failed and failing data directories, those of one chunkserver that share a physical disk, and chunkservers that
// are full (no space for another chunk) or nearly so (less than a tenth is free). Ignores chunkservers that are down,
// because there are other warnings for them. `servers` must include their disks.
std::vector<Warning> disk_warnings(const std::vector<ServerStatus>& servers);

}  // namespace cairn
