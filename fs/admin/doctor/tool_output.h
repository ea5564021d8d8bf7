// Reads text from this machine for a diagnosis. Failures give an empty text. Blocking.
#pragma once

#include <cstddef>
#include <string>

namespace cairn {

// The standard output of a shell command, which must be a constant. At most 16 MiB.
std::string tool_output(const char* command);
// The last bytes of a file, without a line that is cut.
std::string file_end(const std::string& path, size_t bytes);

}  // namespace cairn
