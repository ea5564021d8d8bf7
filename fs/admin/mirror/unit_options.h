// Reads /etc/cairn/mirror-NAME.conf, the configuration of cairn-mirror@NAME.service. Blocking.
#pragma once

#include <string>
#include <vector>

namespace cairn {

struct UnitOptions {
  std::string file;
  std::string directory;
  std::vector<std::string> words;  // of CAIRN_MIRROR_OPTIONS
};

std::vector<UnitOptions> mirror_units();

}  // namespace cairn
