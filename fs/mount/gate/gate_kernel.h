// Tries whether this kernel can have a mount on a sync gate. Its version does not tell, because distributions port
// fixes back.
//
// Without the fix for CVE-2025-40220, a mount on a block device waits for the answer to each RELEASE. A killed program
// could then not exit during an outage. The thread that answers asynchronous I/O could even wait for itself.
#pragma once

#include "common/base/result.h"

namespace cairn {

// Blocks. Another thread must serve the loop device meanwhile.
Result<void> check_gate_kernel(int loop_device);

}  // namespace cairn
