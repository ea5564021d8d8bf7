// `cairn mirror resync` (docs/decisions/055-resync.md). Event-loop thread only.
#pragma once

#include <string>

#include "fs/mirror/site.h"

namespace cairn::mirror {

// Takes the mirror from a running `pull`, and makes its next round compare the whole trees. Changes no file. `adopt`:
// it may be an ordinary directory. The Site must be a receiver. Returns the lasting snapshot with the previous content;
// empty if this only restarts a resync. `source`: the name of the only source to accept, even if it is empty. Without
// it, only the previous source is accepted, unless it is empty.
Task<Result<std::string>> begin_resync(Site& site, bool adopt, std::string source = {});

}  // namespace cairn::mirror
