// Checks that a program's output has reached its file. Network filesystems accept a write, and report its failure only
// at close(2) or fsync(2). Blocking.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn {

// Makes the data and the name of an open file durable. Does nothing for pipes, sockets and terminals.
Result<void> sync_output(int fd, const std::string& name);

// Flushes and closes standard output, so call it last. If any output was lost, prints a message and returns false.
[[nodiscard]] bool close_standard_output(const char* program);

}  // namespace cairn
