// The error for intact metadata that only a newer release can read.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn {

// kNotSupported, and not kCorrupt, so that no caller rebuilds the state or advises a restore.
inline Error newer_format(const std::string& found) {
  return {ErrorCode::kNotSupported,
          "a newer release of Cairn has written this metadata (" + found +
              "), and a downgrade is no longer possible: install the newer release again. No data is lost"};
}

}  // namespace cairn
