// Runs a command that needs the masters of a cluster.
#pragma once

#include <string>
#include <vector>

#include "fs/admin/cluster/masters.h"
#include "fs/admin/run_on_loop.h"
#include "fs/cli/output.h"

namespace cairn {

// Finds the masters with find_masters(), then runs `body(world, masters, arguments...)`. Returns the exit status.
template <class Body, class... Arguments>
int run_with_masters(const std::string& command, const std::string& given, Body body, const Arguments&... arguments) {
  Result<std::vector<Address>> masters = find_masters(given);
  if (!masters) return complain(command, masters.error());
  return run_on_loop(body, *masters, arguments...);
}

}  // namespace cairn
