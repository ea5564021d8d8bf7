// Reads /etc/cairn/mirror-NAME.conf, the configuration of cairn-mirror@NAME.service. Blocking.
#pragma once

#include <string>
#include <vector>

namespace cairn {

struct UnitOptions {
  std::string file;
  std::vector<std::string> words;  // of CAIRN_MIRROR_OPTIONS
};

// Those of this machine's units whose CAIRN_MIRROR_DIRECTORY is `directory`.
std::vector<UnitOptions> units_of_mirror(const std::string& directory);

}  // namespace cairn
