// The administrator's commands for the masters of a site: `cairn mirror status`, and dumps of the metadata.
//
// One thread. These functions run the simulation.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/mirror/sim_site.h"

namespace cairn::mirror {

Result<std::vector<MirrorStatus>> statuses_of_mirrors(SimSite& site);

Result<std::string> dump_metadata(SimSite& site);
// Replaces all masters by one that imports the dump, as in docs/recovery.md. Kills the mirror's processes, and restarts
// the mounts. Returns the number of chunks that the dump has and the chunkservers lack.
Result<uint64_t> recover_from_dump(SimSite& site, const std::string& dump);

}  // namespace cairn::mirror
