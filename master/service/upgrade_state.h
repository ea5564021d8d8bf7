// Brings the state of an earlier release, or of a new cluster, to the rules that the leader's services assume.
// Loop thread only.
#pragma once

#include "master/core/core.h"

namespace cairn {

// Logs the upgrade commands that the state lacks. Call this before a term's services start, when everything from
// earlier terms is applied. The previous release can apply all of these commands.
Task<Result<void>> upgrade_state(MasterCore* core);

}  // namespace cairn
