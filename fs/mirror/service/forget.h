// What `cairn mirror forget` and `accept` do. Event-loop thread only.
#pragma once

#include <string>

#include "fs/mirror/site.h"

namespace cairn::mirror {

// Drops the pin of this mirror, and returns it. Without `force`: kBusy if the mirror keeps pulling.
Task<Result<MirrorPin>> forget(Site& site, std::string name, bool force);
// Ends the warning that the directory was promoted with damage.
Task<Result<void>> accept_damage(Site& site);

}  // namespace cairn::mirror
