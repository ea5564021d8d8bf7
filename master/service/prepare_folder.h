// `cairn-master --prepare`: prepares a master's directory before its first start, so that a service can start the
// program without --init or --join. Blocking.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/runtime/world.h"
#include "master/service/master_server.h"

namespace cairn {

// Prepares the directory of a new cluster's first master (settings.make_cluster), or of one that waits to be added
// (settings.join). Does not change a directory that is already prepared. Returns a line that describes the result.
// kWrongCluster: directory and certificate belong to different clusters.
Result<std::string> prepare_folder(World& world, const MasterSettings& settings);

// Call this before the program starts. Checks that directory and certificate belong to the same cluster; the error
// names the ways out. For a new cluster, also checks that its master can use its addresses: if the start failed
// after the cluster was created, a cluster would remain that matches no certificate.
Result<void> check_start(World& world, const MasterSettings& settings);

}  // namespace cairn
