// An export follows its directory. If another directory takes its path, as after a rollback or a mirror's round, a
// wider export may apply there. This warns of that, whatever has moved or removed the directory.
#pragma once

#include <vector>

#include "common/proto/messages.h"
#include "master/core/core.h"

namespace cairn {

// Loop thread only. An export's path is the one that it was added with.
Task<std::vector<Warning>> displaced_export_warnings(MasterCore* core);

}  // namespace cairn
