// Addresses in output that repeats them often.
#pragma once

#include <string>

#include "common/runtime/transport.h"

namespace cairn {

// "10.0.0.1:9400", or only the file name of a Unix socket, such as "master.sock".
inline std::string brief_address(const std::string& text) {
  return text.starts_with("unix:") ? text.substr(text.rfind('/') + 1) : short_address(text);
}

}  // namespace cairn
