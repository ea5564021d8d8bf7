// Collects status, configuration and logs of this machine for a bug report. Blocking.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/base/result.h"

namespace cairn {

// Writes a .tar.gz that only its owner can read, and returns the names in it. `documents` are further files, by name.
// It reads no certificate directory, and passes all text through without_secrets(). kExists if the file exists.
Result<std::vector<std::string>> write_bundle(const std::string& path, std::map<std::string, std::string> documents);

}  // namespace cairn
