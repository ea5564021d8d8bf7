// The only place where the event loop of a mount reads files. It may only read files that never block it, which are
// listed at KernelDevice::about(). Any thread.
#pragma once

#include <string>

namespace cairn {

// Reads /proc/THREAD/`file`; thread 0 is this process. Empty if it cannot be read.
std::string read_proc(int thread, const char* file);

}  // namespace cairn
