// Reads /etc/cairn/mirror-NAME.conf, the configuration of cairn-mirror@NAME.service. Blocking.
#pragma once

#include <istream>
#include <string>
#include <vector>

namespace cairn {

struct UnitOptions {
  std::string file;
  std::string directory;
  std::vector<std::string> words;  // of CAIRN_MIRROR_OPTIONS
};

// Leaves `file` empty.
UnitOptions read_unit_options(std::istream& text);
std::vector<UnitOptions> mirror_units();

}  // namespace cairn
