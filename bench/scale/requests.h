// Sends requests about random files of a LargeCluster, so that hardly any finds its records in a cache.
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "bench/scale/large_cluster.h"
#include "common/runtime/task.h"
#include "common/runtime/transport.h"
#include "common/runtime/world.h"

namespace cairn {

struct RequestOptions {
  std::string kind = "lookup";  // or "create" in a random directory, "chmod", or "status", which needs only the loop
  uint32_t in_flight = 1;
  double seconds = 10;
  uint64_t count = std::numeric_limits<uint64_t>::max();
  uint32_t per_second = 0;  // 0: as many as possible
};

// Returns the figures as a line of JSON.
Task<Result<std::string>> send_requests(World& world, LargeCluster cluster, std::vector<Address> masters,
                                        RequestOptions options);

}  // namespace cairn
